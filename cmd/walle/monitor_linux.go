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

	// A node becomes busy when its crowding is above busyAbove, and stays so until it is below quietBelow. One append in
	// flight makes about 0.1, a thousand make 0.6.
	busyAbove, quietBelow = 0.4, 0.2
	// crowdingSamples is how many samples make one measurement of crowding.
	crowdingSamples = 32
)

// calmMonitor keeps Go's monitor thread from falling asleep and waking up with each message.
//
// A processor, in Go's sense, is the right to run a goroutine. The monitor takes it from threads that wait in the
// kernel. It falls asleep when all processors are idle, as those of a node are between two messages. The next system
// call wakes it, and then it looks every 20 µs for a while. That took a quarter of the processor time of an append.
//
// While a goroutine holds a processor in a system call, the monitor stays awake, and looks every 10 ms if all is quiet.
// The processor is an additional one: the other goroutines do not lack it.
//
// A busy node does without it. There the monitor gives the held processor to waiting goroutines, so more threads run
// than the machine has cores. That costs a tenth of the rate of small appends.
var calmMonitor = sync.OnceFunc(func() {
	processors := runtime.GOMAXPROCS(0)
	if processors == 1 || processors < runtime.NumCPU() {
		return // one processor needs a quick monitor while the disk is slow, and fewer than there are is a limit
	}
	runtime.GOMAXPROCS(processors + 1)
	go func() {
		for {
			for crowding(processors, holdProcessor) <= busyAbove {
			}
			runtime.GOMAXPROCS(processors)
			for crowding(processors, func() { time.Sleep(holdTime) }) >= quietBelow {
			}
			runtime.GOMAXPROCS(processors + 1)
		}
	}()
})

// holdProcessor waits for holdTime, and keeps its processor meanwhile.
func holdProcessor() {
	hold := syscall.NsecToTimespec(int64(holdTime))
	_ = syscall.Nanosleep(&hold, nil) // a signal may end it early
	runtime.Gosched()                 // the monitor takes the processor of a goroutine that never does this
}

// crowding returns the share of the time in which the other goroutines need all processors. It calls pause before each
// sample.
func crowding(processors int, pause func()) float64 {
	counts := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	crowded := 0
	for range crowdingSamples {
		pause()
		metrics.Read(counts)
		if others := int(counts[0].Value.Uint64()+counts[1].Value.Uint64()) - 1; others >= processors {
			crowded++
		}
	}
	return float64(crowded) / crowdingSamples
}
