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
	// minBatches is how many batches a node has to write in a second. With fewer, holding costs more than it saves.
	minBatches = 100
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
// often, under a light load:
//
//   - On a node that is nearly idle, holding it wakes more threads than it lets sleep.
//   - On a node that only reads, holding it takes a fifth off the rate of short queries that follow each other at once.
//   - On a busy node, the monitor gives the held processor to waiting goroutines. Then more threads run than the
//     machine has cores, which costs a tenth of the rate of small appends.
//
// batches counts what the node has written. Only the first call of calmMonitor in a process counts.
func calmMonitor(batches func() uint64) {
	calming.Do(func() {
		// One processor needs a quick monitor while the disk is slow, and fewer than there are is a limit.
		if processors := runtime.GOMAXPROCS(0); processors > 1 && processors >= runtime.NumCPU() {
			go holdWhenUseful(processors, batches)
		}
	})
}

var calming sync.Once

// holdWhenUseful holds an additional processor whenever the node writes often and is not busy. It never returns.
func holdWhenUseful(processors int, batches func() uint64) {
	sleep := func() bool { time.Sleep(time.Second / 4); return true }
	hold := func() bool { return crowding(processors, holdProcessor) < stopAt }
	for {
		if !writesOften(batches, sleep) || crowding(processors, func() { time.Sleep(holdTime) }) >= startBelow {
			continue
		}
		runtime.GOMAXPROCS(processors + 1)
		for writesOften(batches, hold) {
		}
		runtime.GOMAXPROCS(processors)
	}
}

// writesOften reports whether batches grows by minBatches within a second. It calls quarter to pass a quarter of that
// second, and gives up if quarter returns false.
func writesOften(batches func() uint64, quarter func() bool) bool {
	before := batches()
	for i := 0; i < 4 && quarter(); i++ {
		if batches()-before >= minBatches {
			return true
		}
	}
	return false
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
