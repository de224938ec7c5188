package node

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

// A writer that always has entries in flight stays ahead, but never counts from later than its oldest one was taken.
func TestFlightAge(t *testing.T) {
	const inFlight = 3
	var f flightAge
	for tail := replication.EntryID(1); tail < 50; tail++ { // entry n is taken at time n
		commit := max(tail, inFlight) - inFlight
		since := f.aheadUntil(replication.Time(tail), commit, tail).Add(-replication.AheadFor)
		if oldest := replication.Time(commit + 1); since > oldest || since < oldest-inFlight {
			t.Errorf("the oldest entry in flight is from %d, and the writer counts from %d", oldest, since)
		}
	}
	if until := f.aheadUntil(50, 49, 49); until != replication.Never {
		t.Errorf("with nothing in flight the writer is ahead until %d", until)
	}
}
