package store

import (
	"sync/atomic"
	"time"
)

// pauses interrupts the writing of a file in the background, since appends need the processors and the disk.
type pauses struct {
	since time.Time // when the last pause ended
}

const (
	// minRun is how long the work goes on between two pauses.
	minRun = 2 * time.Millisecond
	// maxPause limits a pause, so that the work makes progress on a busy machine.
	maxPause = 20 * time.Millisecond
)

// take pauses for factor times as long as the work has run since the last pause.
func (p *pauses) take(factor int) {
	if ran := time.Since(p.since); ran > minRun {
		time.Sleep(min(time.Duration(factor)*ran, maxPause))
		p.since = time.Now()
	}
}

// flushPace spreads a flush over the time in which the next memtable fills. The replicas of a stream get the same
// entries, so they tend to flush at the same moment, and at full speed that would delay a majority.
type flushPace struct {
	limit int64 // bytes in the newest memtable from which on the flush has to hurry

	filled  atomic.Int64 // bytes applied to the newest memtable
	full    atomic.Int64 // memtables that are being flushed, or wait for it
	applied atomic.Int64 // when the last batch was applied, in Unix nanoseconds
}

const (
	// flushPauseFactor is how much longer a flush pauses than it works.
	flushPauseFactor = 3
	// idleAfter is how long after the last batch there is no reason to pause. That also holds while a caller waits
	// for the flush and keeps new batches out.
	idleAfter = 20 * time.Millisecond
)

func (p *flushPace) batchApplied(bytes int) {
	p.filled.Add(int64(bytes))
	p.applied.Store(time.Now().UnixNano())
}

func (p *flushPace) memtableFull() {
	p.full.Add(1)
	p.filled.Store(0)
}

func (p *flushPace) flushBegins(memtables int) { p.full.Store(int64(memtables)) }

// pauseFactor is 0 if the flush has fallen behind, or has nobody to make way for.
func (p *flushPace) pauseFactor() int {
	if p.full.Load() > 1 || p.filled.Load() > p.limit || time.Since(time.Unix(0, p.applied.Load())) > idleAfter {
		return 0
	}
	return flushPauseFactor
}
