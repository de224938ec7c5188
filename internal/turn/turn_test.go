package turn

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// round stands for the computing between two steps. The tests run on synctest's clock.
const round = 100 * time.Microsecond

// node runs statements that never end, and measures the time that each role gets.
type node struct {
	*Scheduler
	t       *testing.T
	storing atomic.Bool
	spent   [3]atomic.Int64
	running sync.WaitGroup
}

func onNode(t *testing.T, processors float64, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t}
		n.storing.Store(true)
		n.Scheduler = NewScheduler(processors, n.storing.Load)
		t.Cleanup(n.running.Wait)
		test(t, n)
	})
}

func (n *node) session(role Role) context.Context { return With(n.t.Context(), n.NewTaker(role)) }

// compute works for d, and returns how long that has taken.
func (n *node) compute(ctx context.Context, d time.Duration) time.Duration {
	began := time.Now()
	for ; d > 0 && ctx.Err() == nil; d -= round {
		Step(ctx)
		<-time.After(round)
		n.spent[Of(ctx).role].Add(int64(round))
	}
	return time.Since(began)
}

// repeat starts sessions that run statements of length d, one after another.
func (n *node) repeat(role Role, sessions int, d time.Duration) {
	for range sessions {
		n.running.Go(func() {
			for ctx := n.session(role); ctx.Err() == nil; Of(ctx).Rest() {
				n.compute(ctx, d)
			}
		})
	}
	<-time.After(400 * time.Millisecond)
}

func (n *node) wantProcessors(role Role, want float64) {
	n.t.Helper()
	const window = 120 * time.Millisecond
	before := n.spent[role].Load()
	<-time.After(window)
	if got := float64(n.spent[role].Load()-before) / float64(window); got < 0.93*want || got > 1.07*want {
		n.t.Errorf("role %d uses %.2f of %d processors, want %.2f", role, got, n.processors, want)
	}
}

func TestLogKeepsProcessors(t *testing.T) {
	for processors, want := range map[float64]float64{0.5: 0.375, 1: 0.75, 1.5: 1, 2: 1, 2.5: 1, 4: 3, 8: 6} {
		onNode(t, processors, func(_ *testing.T, n *node) {
			n.repeat(0, 48, time.Hour)
			n.wantProcessors(0, want)
		})
	}
}

func TestRenewalCountsForASecond(t *testing.T) {
	onNode(t, 2, func(_ *testing.T, n *node) {
		n.storing.Store(false)
		n.NoteLogUse(time.Now())
		n.repeat(0, 2, time.Hour)
		n.wantProcessors(0, 1)
		<-time.After(logQuiet)
		n.wantProcessors(0, 2)
	})
}

func TestRepeatedStatementsHaveNoGrace(t *testing.T) {
	for _, sessions := range []int{4, 48} { // too few for a herd, and many
		onNode(t, 2, func(_ *testing.T, n *node) {
			n.repeat(0, sessions, 2*grace)
			n.wantProcessors(0, 1)
		})
	}
}

func TestRolesRotate(t *testing.T) {
	onNode(t, 2, func(t *testing.T, n *node) {
		n.repeat(1, 48, time.Hour)
		n.repeat(0, 1, time.Hour)
		n.wantProcessors(0, 0.5)
		if d := n.Demands(); len(d) != 2 || d[0].Role != 1 || d[0].Holding+d[0].Waiting != 48 || d[0].Longest < 48*length {
			t.Errorf("the demands are %+v", d)
		}
	})
}

// A role whose steps are ten times as long as a turn must get no more time for that, nor for having been idle.
func TestRolesShareTime(t *testing.T) {
	onNode(t, 2, func(_ *testing.T, n *node) {
		n.repeat(0, 1, time.Hour)
		n.running.Go(func() {
			for ctx := n.session(1); ctx.Err() == nil; time.Sleep(10 * length) {
				LongStep(ctx)
			}
		})
		time.Sleep(20 * length)
		n.wantProcessors(0, 0.5)
	})
}

// Background work gets half of its role's time, however many statements the role runs, and none of another role's.
func TestBackgroundWork(t *testing.T) {
	onNode(t, 2, func(t *testing.T, n *node) {
		n.repeat(0, 1, time.Hour)
		n.repeat(1, 48, time.Hour)
		time.Sleep(200 * time.Millisecond) // until all have had their first turn
		n.running.Go(func() { n.wantProcessors(0, 0.5) })
		const work = 20 * length
		if took := n.compute(With(t.Context(), n.NewBackgroundTaker(1)), work); took > 5*work {
			t.Errorf("%v of work take %v", work, took)
		}
	})
}

func TestShortStatementsOvertake(t *testing.T) {
	onNode(t, 2, func(t *testing.T, n *node) {
		n.repeat(0, 48, time.Hour)
		ctx := n.session(0)
		for range 3 {
			took := n.compute(ctx, grace/2)
			Of(ctx).Pause()
			<-time.After(expiry)
			took += n.compute(ctx, grace/2)
			if took != grace {
				t.Errorf("a statement within its grace takes %v", took)
			}
			Of(ctx).Rest()
		}
		if took := n.compute(ctx, grace+length); took > grace+3*length {
			t.Errorf("a statement that needs one turn takes %v", took)
		}
	})
}

func TestBlockedStatementHoldsUpNoOther(t *testing.T) {
	const work = grace + round
	for name, c := range map[string]struct {
		then        func(context.Context)
		least, most time.Duration
	}{
		"blocks":   {func(context.Context) {}, round, expiry},
		"pauses":   {func(ctx context.Context) { Of(ctx).Pause() }, 0, 0},
		"computes": {LongStep, longExpiry - expiry, longExpiry + expiry},
	} {
		onNode(t, 2, func(t *testing.T, n *node) {
			holder := n.session(0)
			n.compute(holder, work)
			c.then(holder)
			if waited := n.compute(n.session(1), work) - work; waited < c.least || waited > c.most {
				t.Errorf("a statement waits %v for one that %s", waited, name)
			}
		})
	}
}

func TestCancelEndsTheWait(t *testing.T) {
	onNode(t, 2, func(t *testing.T, n *node) {
		n.compute(n.session(0), grace+round)
		ctx, cancel := context.WithTimeout(n.session(1), length)
		defer cancel()
		if took := n.compute(ctx, time.Hour); took > length+round || len(n.Demands()) != 1 {
			t.Errorf("the statement ends after %v, and leaves %+v", took, n.Demands())
		}
	})
}

func TestWorkersYield(t *testing.T) {
	onNode(t, 2, func(t *testing.T, n *node) {
		ctx := n.session(0)
		if _, ok := Of(ctx).MaybeSpare(); ok {
			t.Error("a worker takes the processor of the log")
		}
		n.storing.Store(false)
		n.compute(ctx, grace+round)
		spare, ok := Of(ctx).MaybeSpare()
		if !ok || spare.Wanted() {
			t.Fatal("a worker cannot have an idle processor")
		}
		n.compute(n.session(1), grace+round)
		if !spare.Wanted() {
			t.Error("a worker keeps a processor from a statement")
		}
	})
}

func TestHerdHasNoGrace(t *testing.T) {
	onNode(t, 2, func(t *testing.T, n *node) {
		for range 300 {
			n.running.Go(func() { n.compute(n.session(0), time.Hour) })
			<-time.After(round)
		}
		if spent := time.Duration(n.spent[0].Load()); spent > 100*grace {
			t.Errorf("the statements have computed for %v", spent)
		}
	})
}
