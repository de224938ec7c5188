package gather

import (
	"testing"
	"time"
)

// Only a session that returns within two batches may be awaited, and a stall of the disk must not change that much.
func TestIsEager(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name    string
		batches []time.Duration
		pause   time.Duration
		eager   bool
	}{
		{"no batch yet", nil, 1, false},
		{"an unknown pause", []time.Duration{ms}, 0, false},
		{"a short pause", []time.Duration{ms}, 2*ms - 1, true},
		{"a long pause", []time.Duration{ms}, 2 * ms, false},
		{"after a stall", []time.Duration{ms, time.Second}, 3 * ms, false},
		{"slower syncs", []time.Duration{ms, 4 * ms, 4 * ms}, 3 * ms, true},
		{"very slow syncs", []time.Duration{time.Second}, MaxWait, false},
	} {
		var r Rule
		for _, d := range tc.batches {
			r.Batch.Add(d)
		}
		if got := r.IsEager(Pause(tc.pause)); got != tc.eager {
			t.Errorf("%s: eager is %v with a patience of %v", tc.name, got, r.Patience())
		}
	}
}

// A few eager sessions must not hold up many others.
func TestIsCrowd(t *testing.T) {
	for sessions, want := range map[[2]int]bool{{2, 2}: false, {3, 3}: true, {3, 6}: true, {3, 7}: false} {
		if got := IsCrowd(sessions[0], sessions[1]); got != want {
			t.Errorf("%d eager sessions of %d: crowd is %v", sessions[0], sessions[1], got)
		}
	}
}
