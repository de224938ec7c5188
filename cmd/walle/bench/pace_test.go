package bench

import (
	"testing"
	"time"
)

func TestTicksGatherOperationsAndKeepTheirStarts(t *testing.T) {
	var now time.Duration
	p := pace{rate: 4000, tick: time.Millisecond, pause: func(d time.Duration) { now += d + time.Microsecond }}
	p.next(t.Context(), func() time.Duration { return now }, 100) // the operation that is due at 0
	for tick := range int64(3) {
		first, n := p.next(t.Context(), func() time.Duration { return now }, 100)
		waited := now - p.start(first, 0)
		if first != 1+4*tick || n != 4 || waited.Round(10*time.Microsecond) != 750*time.Microsecond {
			t.Errorf("tick %d: %d operations from %d on, of which the first has waited %v", tick, n, first, waited)
		}
	}
}
