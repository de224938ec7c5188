package procs

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneProcessorOnlyWhileCalm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var used atomic.Int64
		var one atomic.Bool
		g := newGovernor(func() time.Duration { return time.Duration(used.Load()) }, one.Store)
		ctx, stop := context.WithCancel(t.Context())
		go g.run(ctx)
		const ms = time.Millisecond
		work := func(length, every, cost time.Duration) {
			for range length / every {
				g.noteSync()
				used.Add(int64(cost))
				time.Sleep(every)
			}
		}
		expect := func(want bool, when string) {
			t.Helper()
			if one.Load() != want {
				t.Fatalf("%s: one processor: %v", when, !want)
			}
		}
		calm := func() {
			t.Helper()
			work(900*ms, ms, ms/2)
			expect(false, "within a second")
			work(400*ms, ms, ms/2)
			expect(true, "after a calm second")
		}
		calm()
		g.widen()
		expect(false, "as soon as widen returns")
		calm()
		work(200*ms, ms, ms)
		expect(false, "with a full processor")
		work(3*time.Second, ms, ms)
		calm()
		work(time.Minute, 50*ms, ms)
		expect(false, "with rare syncs")
		calm()
		stop()
		work(200*ms, ms, 0)
		expect(false, "when the node stops")
	})
}
