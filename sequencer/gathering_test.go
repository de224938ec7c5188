package sequencer

import (
	"context"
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
		{"a worker does not return", step, 0, 3, true, round + 2*step},
		{"slow workers", time.Second, 1, 0, true, 0},
		{"nothing was synced", step, 1, 0, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &sequencer{ctx: t.Context(), wake: make(chan struct{}, 1)}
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

// A sequencer that has to stop must not wait for its workers.
func TestGatheringEndsAtStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Millisecond)
		defer stop()
		q, began := &sequencer{ctx: ctx, wake: make(chan struct{}, 1)}, time.Now()
		q.awaitJobs(1, began.Add(gather.MaxWait))
		if waited := time.Since(began); waited != time.Millisecond {
			t.Errorf("the round has waited for %v, want 1ms", waited)
		}
	})
}
