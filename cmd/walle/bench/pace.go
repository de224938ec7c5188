package bench

import (
	"context"
	"time"
)

// pace determines when operations begin.
type pace struct {
	rate float64       // operations a second; 0 is a closed loop, in which they begin when there is room
	rest time.Duration // the pause before each operation of a closed loop
	// In an open loop, operations are sent together at multiples of tick; 0 sends each when it is due.
	tick  time.Duration
	pause func(time.Duration) // sleeps

	begun int64         // number of operations so far
	from  time.Duration // when the first operation was due; in a closed loop, when the last one began
}

// pauseMost limits how long a pause delays the end of the load.
const pauseMost = 100 * time.Millisecond

// next waits until an operation is due. It returns that operation's number, and how many operations are due by now.
// The parameter most limits that count. n is 0 if ctx ends first.
func (p *pace) next(ctx context.Context, now func() time.Duration, most int) (first int64, n int) {
	first = p.begun
	if p.rate == 0 {
		for left := p.rest; left > 0; left -= pauseMost {
			if ctx.Err() != nil {
				return first, 0
			}
			p.pause(min(left, pauseMost))
		}
		p.begun += int64(most)
		p.from = now()
		return first, most
	}
	if first == 0 {
		p.from = now()
	}
	for ; n == 0 && ctx.Err() == nil; p.begun += int64(n) {
		t := now()
		if p.tick > 0 {
			t = t.Truncate(p.tick)
		}
		for n < most && p.start(first, n) <= t {
			n++
		}
		if n == 0 {
			p.pause(min(max(p.start(first, 0), t+p.tick)-now(), pauseMost))
		}
	}
	return first, n
}

// start returns when operation first+i was due. In an open loop, that time does not depend on whether the pipe had
// room for the operation, so the wait for room counts as latency.
func (p *pace) start(first int64, i int) time.Duration {
	if p.rate == 0 {
		return p.from
	}
	return p.from + time.Duration(float64(first+int64(i))/p.rate*float64(time.Second))
}

// overdue returns the times of operations that were due by now and have not begun.
func (p *pace) overdue(now time.Duration) (starts []time.Duration) {
	if p.rate == 0 || p.begun == 0 {
		return nil
	}
	for i := 0; p.start(p.begun, i) <= now; i++ {
		starts = append(starts, p.start(p.begun, i))
	}
	return starts
}
