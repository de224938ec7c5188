package bench

import (
	"slices"
	"testing"
)

func TestWritten(t *testing.T) {
	for _, c := range []struct {
		what    string
		dirtied []uint64
		disk    uint64
		want    float64
	}{
		{"the disk's count is unknown", []uint64{300, 300, 300}, 0, 3},
		{"other programs write too", []uint64{200, 200, 200}, 900, 2},
		{"folios are written in part", []uint64{400, 400, 400}, 600, 2},
		{"a node is behind", []uint64{400, 400, 200}, 500, 2},
	} {
		m := measurement{before: usage{dirtied: make([]uint64, demoNodes)}, after: usage{dirtied: c.dirtied, written: c.disk}}
		if got := m.written(100); got != c.want {
			t.Errorf("%s: %v bytes for each, want %v", c.what, got, c.want)
		}
	}
}

// Tenths are those of the entries, not of the time, and a second without entries counts too.
func TestCostByTenth(t *testing.T) {
	curve := costCurve{{0, 7}}
	for _, millions := range []float64{2, 2, 1, 1, 1, 1, 0.5, 0.5, 0.5, 0, 0.5} {
		last := curve[len(curve)-1]
		curve = append(curve, costSample{last.entries + millions*1e6, last.seconds + 2})
	}
	if got, want := curve.byTenth(), []float64{1, 1, 1, 1, 2, 2, 2, 2, 4, 6}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := curve[:5].byTenth(); got != nil {
		t.Errorf("four seconds have tenths: %v", got)
	}
}
