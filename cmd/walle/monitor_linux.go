package main

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"
)

const (
	// holdTime is how long a goroutine holds a processor at a time. After 10 ms, the monitor would take it away.
	holdTime = 8 * time.Millisecond
	// maxSilence is how long holding goes on without a write: appends often come in bursts.
	maxSilence = time.Second
	// The crowding at which holding starts, and that at which it stops. They differ, because each change stops all
	// goroutines for a moment. One append in flight has a crowding of about 0.1, and a thousand have 0.6.
	startBelow, stopAt = 0.25, 0.4
)

// calmMonitor keeps Go's monitor thread from falling asleep and waking up with each message.
//
// A processor, in Go's sense, is the right to run a goroutine. The monitor takes it from threads that wait in the
// kernel. It falls asleep when all processors are idle, as those of a node are between two messages. The next system
// call wakes it, and then it looks every 20 µs for a while. That took a quarter of the processor time of an append.
//
// While a goroutine holds a processor in a system call, the monitor stays awake, and looks every 10 ms if all is quiet.
// The processor is an additional one: the other goroutines do not lack it. It is held only while the node writes
// under a light load:
//
//   - On a node that only reads, holding it takes a fifth off the rate of short queries that follow each other at once.
//   - On a busy node, the monitor gives the held processor to waiting goroutines. Then more threads run than the
//     machine has cores, which costs a tenth of the rate of small appends.
var calmMonitor = sync.OnceFunc(func() {
	processors := runtime.GOMAXPROCS(0)
	if processors == 1 || processors < runtime.NumCPU() {
		return // one processor needs a quick monitor while the disk is slow, and fewer than there are is a limit
	}
	go func() {
		for {
			awaitWrites()
			if crowding(processors, func() { time.Sleep(holdTime) }) < startBelow {
				holdWhileLight(processors)
			}
		}
	}()
})

// holdWhileLight holds an additional processor until the node is busy, or has stopped writing.
func holdWhileLight(processors int) {
	runtime.GOMAXPROCS(processors + 1)
	defer runtime.GOMAXPROCS(processors)
	written, wroteAt := bytesWritten(), time.Now()
	for crowding(processors, holdProcessor) < stopAt && time.Since(wroteAt) < maxSilence {
		if now := bytesWritten(); now > written {
			written, wroteAt = now, time.Now()
		}
	}
}

// holdProcessor waits for holdTime, and keeps its processor meanwhile.
func holdProcessor() {
	hold := syscall.NsecToTimespec(int64(holdTime))
	_ = syscall.Nanosleep(&hold, nil) // a signal may end it early
	runtime.Gosched()                 // the monitor takes the processor of a goroutine that never does this
}

// crowding returns the share of the time in which the other goroutines need all processors. It calls pause before each
// sample.
func crowding(processors int, pause func()) float64 {
	const samples = 32
	counts := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	crowded := 0
	for range samples {
		pause()
		metrics.Read(counts)
		if others := int(counts[0].Value.Uint64()+counts[1].Value.Uint64()) - 1; others >= processors {
			crowded++
		}
	}
	return float64(crowded) / samples
}

// awaitWrites returns when the process writes as much as a hundred small appends a second do.
func awaitWrites() {
	for {
		before := bytesWritten()
		time.Sleep(time.Second / 4)
		if bytesWritten()-before > 100<<10 {
			return
		}
	}
}

// bytesWritten returns how much the process has written to files on a disk, in whole pages.
func bytesWritten() int64 {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for wrong arguments
	return int64(used.Oublock) * 512
}
