package cpuload

import "testing"

// Waiting for the disk is idle time, and time that the host takes away is not.
func TestShare(t *testing.T) {
	before := parse("cpu  100 0 100 100 100 0 0 0 0 0\ncpu0 1 2 3")
	for stat, want := range map[string]float64{"cpu  120 0 105 105 105 0 0 5 0 0\n": 0.75, "": 0} {
		if got := parse(stat).shareSince(before); got != want {
			t.Errorf("%q: %v, want %v", stat, got, want)
		}
	}
}
