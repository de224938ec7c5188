package budget

/*
#include <stdlib.h>

#ifdef __GLIBC__
#include <malloc.h>
static void be_frugal(void) {
	mallopt(M_MMAP_THRESHOLD, 256 << 10);
	mallopt(M_ARENA_MAX, 1);
}
static void trim(void) { malloc_trim(0); }
#else
static void be_frugal(void) {}
static void trim(void) {}
#endif
*/
import "C"

import (
	"runtime"
	"sync"
	"time"
)

// trimEvery is how long freed C memory may stay with the process.
const trimEvery = 200 * time.Millisecond

// Enforce applies the limits that hold for the whole process. The caller calls stop when its nodes have closed.
//
// Pebble's memtables and blocks come from malloc. glibc keeps freed pieces of up to 32 MiB, in an arena for each
// thread, and goroutines wander among threads. So the process can hold several times what Pebble counts. Unless the
// limit is above the constant ample, Enforce prevents that: large pieces get mappings of their own, all threads share
// one arena, and free pages go back to the system periodically.
func (s Shares) Enforce() (stop func()) {
	heap.change(func() { heap.share = s.Heap })
	if s.Limit > ample {
		return func() {}
	}
	C.be_frugal()
	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { trimUntil(done) })
	return func() {
		close(done)
		running.Wait()
	}
}

func trimUntil(done <-chan struct{}) {
	for {
		calls := runtime.NumCgoCall()
		select {
		case <-done:
			return
		case <-time.After(trimEvery):
		}
		if runtime.NumCgoCall() != calls { // without a call into C, no C memory was freed
			C.trim()
		}
	}
}
