package console

import (
	"math"
	"slices"
	"testing"
)

// The windows of a search must cover each entry once, also at the end of the ids.
func TestWindows(t *testing.T) {
	const top = math.MaxInt64 - 1
	for _, test := range []struct {
		all       span
		ascending bool
		want      []span
	}{
		{span{5, 14}, true, []span{{5, 6}, {7, 10}, {11, 14}}},
		{span{5, 14}, false, []span{{13, 14}, {9, 12}, {5, 8}}},
		{span{top - 2, top}, true, []span{{top - 2, top - 1}, {top, top}}},
		{span{1, 0}, false, nil},
	} {
		var got []span
		for rest, size := test.all, int64(2); !rest.empty(); size *= 2 {
			window := rest.window(size, test.ascending)
			got, rest = append(got, window), rest.beyond(window, test.ascending)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%+v: %v", test, got)
		}
	}
}
