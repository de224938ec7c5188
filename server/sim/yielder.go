package sim

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// startYielder makes runtime.Gosched wait for all goroutines that are ready to run, until stop is called.
//
// The nodes yield to gather a batch. Go puts such a goroutine into its global queue, which it serves when nothing else is
// ready. But it also takes the first goroutine of that queue at every 61st switch, counted since the program began. So in
// some runs a batch would leave early. With a goroutine that does nothing but yield, that one is the first.
//
// It must run outside the bubble, whose time would otherwise stand still.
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
