package upkeep

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func inBubble(t *testing.T, test func(*testing.T, *Queue)) {
	synctest.Test(t, func(t *testing.T) { test(t, NewQueue(slog.New(slog.DiscardHandler))) })
}

// Overdue changes must keep their order, and only the first may cost its caller the long wait.
func TestOverdueChangesKeepTheirOrder(t *testing.T) {
	inBubble(t, func(t *testing.T, q *Queue) {
		unlock, began := q.Lock(7), time.Now()
		var ran []int
		for i := range 20 {
			if err := q.Do(7, func() error { ran = append(ran, i); return nil }); err != nil {
				t.Error(err)
			}
		}
		if took := time.Since(began); took != patience+19*shortPatience {
			t.Errorf("the callers have waited for %v", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if q.Await(ctx, 8) != nil || q.Await(ctx, 7) == nil {
			t.Error("Await must wait for stream 7, and for no other")
		}
		unlock()
		if err := q.AwaitAll(t.Context()); err != nil || len(ran) != 20 || !slices.IsSorted(ran) || len(q.last)+len(q.overdue) > 0 {
			t.Errorf("%v have run, %v are overdue: %v", ran, q.Overdue(), err)
		}
	})
}

// An error belongs to the caller that still waits. If there is none, all later callers must get it.
func TestFailures(t *testing.T) {
	inBubble(t, func(t *testing.T, q *Queue) {
		broken := errors.New("broken")
		fail := func() error { return broken }
		if q.Do(7, fail) != broken || q.AwaitAll(t.Context()) != nil {
			t.Error("a prompt failure does not go to its caller alone")
		}
		time.AfterFunc(time.Minute, q.Lock(7))
		if q.Do(7, fail) != nil || q.AwaitAll(t.Context()) != broken || q.Do(8, func() error { return nil }) != broken {
			t.Error("the failure of an overdue change is lost")
		}
	})
}

func TestCallerWaitsForUrgentPart(t *testing.T) {
	inBubble(t, func(t *testing.T, q *Queue) {
		time.AfterFunc(time.Minute, q.Lock(7))
		var stopped atomic.Bool
		disk := make(chan error)
		err := q.DoAtLeast(7, func() error { stopped.Store(true); return <-disk }, stopped.Load)
		if err != nil || !stopped.Load() || !q.IsOverdue(7) {
			t.Errorf("stopped %t, overdue %v: %v", stopped.Load(), q.Overdue(), err)
		}
		disk <- nil
	})
}
