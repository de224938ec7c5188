//go:build !linux

package client

import (
	"sync"
	"time"
)

var clock = struct {
	sync.Mutex
	last    time.Time
	elapsed time.Duration
}{last: time.Now()}

// readClock reads a monotonic clock that keeps running while the machine is suspended. Go's may stop, so a forward jump of
// the wall clock counts as a suspension.
func readClock() time.Duration {
	clock.Lock()
	defer clock.Unlock()
	t := time.Now()
	step := t.Sub(clock.last)
	if wall := t.Round(0).Sub(clock.last.Round(0)); wall > step+10*time.Millisecond {
		step = wall
	}
	clock.last, clock.elapsed = t, clock.elapsed+step
	return clock.elapsed
}
