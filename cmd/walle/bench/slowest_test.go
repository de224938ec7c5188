package bench

import (
	"slices"
	"testing"
)

// One stall must not hide the others, and the warm-up must not count.
func TestSlowest(t *testing.T) {
	r := newRecorder(0)
	r.slowest.limit = 3
	r.record(at(900), op{start: at(0)})
	r.begin(at(1000))
	for _, o := range [][2]int{{1000, 1001}, {1010, 1050}, {1100, 1200}, {1101, 1300}, {1150, 1301}, {1400, 1402}} {
		r.record(at(o[1]), op{start: at(o[0])}, op{start: unmeasured})
	}
	r.late(at(2000), op{start: at(1950)})
	want := []slowOp{{r.base.Add(at(1010)), 40}, {r.base.Add(at(1101)), 199}, {r.base.Add(at(1950)), 50}}
	if got := r.result().Slowest; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
