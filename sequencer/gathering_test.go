package sequencer

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/gather"
)

// The next round must wait until the eager workers have called again, for no other worker, and not for long.
func TestGathering(t *testing.T) {
	const round, step = time.Millisecond, 100 * time.Microsecond
	for _, tc := range []struct {
		name             string
		pause            time.Duration // of four workers
		early, returning int           // calls before the commit, and one in each step after it
		record           bool
		want             time.Duration
	}{
		{"eager workers", step, 0, 4, true, 4 * step},
		{"calls that have arrived before", step, 3, 4, true, 4 * step},
		{"a worker does not return", step, 0, 3, true, 2 * round},
		{"slow workers", time.Second, 1, 0, true, 0},
		{"nothing was synced", step, 1, 0, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &sequencer{wake: make(chan struct{}, 1)}
			in, g := &inlet{sequencer: q}, gathering{sequencer: q}
			g.begin()
			for range tc.early {
				in.put(new(Request), 0)
			}
			time.Sleep(round)
			if tc.record {
				_ = q.flight.add(decision{appends: true})
				g.appended(engine.AppendResult{})
			}
			for i := range tc.returning {
				time.AfterFunc(time.Duration(i+1)*step, func() { in.put(new(Request), 0) })
			}
			began := time.Now()
			g.await(slices.Repeat([]job{{Request: Request{Pause: gather.Pause(tc.pause)}}}, 4))
			if waited := time.Since(began); waited != tc.want || q.queued() != tc.early+tc.returning {
				t.Errorf("%s: the round has waited %v for %d calls, want %v", tc.name, waited, q.queued(), tc.want)
			}
			if len(q.wake) == 0 {
				t.Errorf("%s: no signal is left for the calls in the queue", tc.name)
			}
		})
	}
}
