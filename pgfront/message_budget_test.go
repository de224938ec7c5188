package pgfront

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/pgfront/query/memory"
)

// crowd has n sessions wait for all of the budget at once. Each keeps it for so long.
func crowd(t *testing.T, n int, heapLimit int64, keep time.Duration) (served, refused int32, took time.Duration) {
	t.Helper()
	r := newMessageBudget(100, memory.NewLimit(heapLimit))
	var in, out, most, inside atomic.Int32
	began := time.Now()
	for range n {
		go func() {
			taken := r.tryAcquire(100)
			if !taken {
				var err error
				if taken, err = r.await(t.Context(), 100); err != nil {
					out.Add(1)
					return
				}
			}
			if taken {
				most.Store(max(most.Load(), inside.Add(1)))
				time.Sleep(keep)
				inside.Add(-1)
				r.give(100)
			}
			in.Add(1)
		}()
	}
	for in.Load()+out.Load() < int32(n) && time.Since(began) < time.Hour {
		time.Sleep(10 * time.Millisecond)
		synctest.Wait()
	}
	if most.Load() > 1 {
		t.Errorf("%d sessions had all of the budget at a time", most.Load())
	}
	return in.Load(), out.Load(), time.Since(began)
}

const (
	emptyHeap = 1 << 50 // as a bound: there is always room below it
	fullHeap  = 1       // there never is
)

// Sessions that need all of the budget come one after the other, and none is refused, however long
// that takes for all of them.
func TestRoomInTurn_Slow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served, refused, took := crowd(t, 100, fullHeap, time.Second)
		if served != 100 || refused != 0 || took < 100*time.Second {
			t.Errorf("%d served, %d refused in %v", served, refused, took)
		}
	})
}

// One session that never gives back what it has does not keep out the others while the heap has
// room. When it has none, all are refused after the same timeout.
func TestRoomThatIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if served, refused, took := crowd(t, 100, emptyHeap, 30*time.Minute); served != 100 || refused != 0 || took > 31*time.Minute {
			t.Errorf("heap with room: %d served, %d refused in %v", served, refused, took)
		}
		r := newMessageBudget(100, memory.NewLimit(fullHeap))
		r.tryAcquire(1)
		began := time.Now()
		results := make(chan error, 10)
		for range cap(results) {
			go func() {
				_, err := r.await(t.Context(), 100)
				results <- err
			}()
		}
		for range cap(results) {
			if err := <-results; err != errBudgetSpent {
				t.Errorf("full heap: %v", err)
			}
		}
		if took := time.Since(began); took > 2*budgetTimeout {
			t.Errorf("the last was refused after %v", took)
		}
	})
}

// Who waits can be cancelled, and leaves the budget to others.
func TestRoomCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMessageBudget(100, memory.NewLimit(fullHeap))
		r.tryAcquire(100)
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if taken, err := r.await(ctx, 100); taken || err != context.DeadlineExceeded {
				t.Errorf("taken %v, %v", taken, err)
			}
			cancel()
		}
		r.give(100)
		if !r.tryAcquire(100) {
			t.Error("the budget is not whole")
		}
	})
}
