package sim

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// startYielder makes runtime.Gosched wait for all goroutines that are ready to run, until stop is called.
//
// The nodes yield in order to gather a batch. Go puts a yielding goroutine into its global queue, and normally resumes
// it only when nothing else is ready. But at every 61st switch, counted since the program began, Go runs the first
// goroutine of that queue early. In some runs a batch would therefore leave too soon. The yielder does nothing but
// yield, so it is always the first in the queue, and takes that early turn.
//
// The yielder must run outside the synctest bubble, whose time would otherwise stand still.
func startYielder() (stop func()) {
	var stopping atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for !stopping.Load() {
			runtime.Gosched()
		}
	})
	return func() {
		stopping.Store(true)
		running.Wait()
	}
}
