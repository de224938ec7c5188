// Package sysmon keeps the monitor thread of Go's runtime from waking up for each small request.
//
// That thread normally polls every 10 ms. But whenever the whole process has been idle, the next system call resets
// that interval to 20 µs. A node that gets one append at a time is idle after each append, so the monitor causes nearly
// half of the node's context switches, and takes a fifth of the node's processor time. The runtime has no setting for
// that.
//
// A goroutine in a short system call does not count as idle. So while requests are frequent, one goroutine sleeps in
// the kernel, and GOMAXPROCS is raised by one to make up for the processor that it occupies. The monitor then behaves
// as in any busy process. Only speed depends on this: walle bench --demo one shows the context switches.
//
// To test it: go test ./internal/sysmon
package sysmon

import (
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// nap is the length of one sleep in the kernel. It is just below the time after which the monitor takes the
	// processor away from a goroutine in a system call.
	nap = 8 * time.Millisecond
	// frequent is the number of requests in a window from which the naps save more than they cost. The naps end when a
	// window has fewer than half as many requests.
	frequent = 100
	window   = time.Second
)

// These variables are global, because the whole process has only one monitor thread.
var (
	requests atomic.Int64
	counted  atomic.Int64 // when requests was last a multiple of frequent, in Unix nanoseconds
	active   atomic.Bool
)

// Request counts something that has woken the process.
func Request() {
	if !supported || requests.Add(1)%frequent != 0 {
		return
	}
	now := time.Now().UnixNano()
	if time.Duration(now-counted.Swap(now)) < window && active.CompareAndSwap(false, true) {
		go run()
	}
}

// run naps until requests have become rare. It pauses its naps while the process uses more than half of its
// processors. Such a busy process would use the added processor too, and exceed the CPU limit of its container.
func run() {
	defer active.Store(false)
	processors := runtime.GOMAXPROCS(0)
	for load := light; load != rare; {
		if load == heavy {
			load = measure(processors, time.Sleep)
			continue
		}
		runtime.GOMAXPROCS(processors + 1)
		for load == light {
			load = measure(processors, napFor)
		}
		restoreProcessors(processors)
	}
}

// load classifies how busy the process was during one window.
type load int

const (
	rare load = iota
	light
	heavy
)

func measure(processors int, wait func(time.Duration)) load {
	before, used := requests.Load(), processorTime()
	wait(window)
	switch {
	case requests.Load()-before < frequent/2:
		return rare
	case processorTime()-used > time.Duration(processors)*window/2:
		return heavy
	}
	return light
}

func napFor(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; {
		sleepInKernel(nap)
		runtime.Gosched() // otherwise the monitor would preempt this goroutine
	}
}

func restoreProcessors(n int) {
	if os.Getenv("GOMAXPROCS") != "" {
		runtime.GOMAXPROCS(n)
		return
	}
	runtime.SetDefaultGOMAXPROCS() // the default follows changes of a container's CPU limit
}
