package sim

import (
	"runtime"
	"time"
)

// instantDraws counts the random numbers that a process has drawn at one instant, by their callers.
type instantDraws struct {
	at       time.Duration
	byCaller map[uint64]uint64
}

// draw is the source of random numbers for all parts of a process. A number depends on the time and on the caller's
// stack. So if two goroutines with different stacks draw at one instant, their numbers do not depend on which of them
// runs first.
func (p *process) draw() uint64 {
	w, caller := p.host.world, callerSum()
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := w.now(); p.drawn.byCaller == nil || now != p.drawn.at {
		p.drawn = instantDraws{at: now, byCaller: make(map[uint64]uint64)}
	}
	p.drawn.byCaller[caller]++
	return w.chance(forNonces, uint64(p.host.index), uint64(p.life), uint64(p.drawn.at), caller, p.drawn.byCaller[caller]).Uint64()
}

// callerSum hashes the function names on the stack of draw's caller. It leaves out line numbers, so that a run stays
// the same when you add a line to debug it.
func callerSum() (sum uint64) {
	var calls [16]uintptr
	for _, call := range calls[:runtime.Callers(3, calls[:])] {
		sum = 31*sum + sumOf(runtime.FuncForPC(call-1).Name())
	}
	return sum
}
