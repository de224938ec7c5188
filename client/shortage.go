package client

import (
	"math"
	"sync/atomic"
	"time"
)

// shortage measures how long the appends to a stream have been refused for lack of space. Any goroutine may use it.
type shortage struct {
	since atomic.Int64 // by now(); zero after an append has succeeded
}

// note takes the outcome of an append.
func (s *shortage) note(err error) (lasted time.Duration, refused bool) {
	if err == nil && s.lasts() {
		s.since.Store(0)
	}
	if err == nil || !hasCode(err, codeDiskFull) {
		return 0, false
	}
	at, since := now(), time.Duration(s.since.Load())
	if since == 0 {
		s.since.Store(int64(at))
		return 0, true
	}
	return at - since, true
}

func (s *shortage) lasts() bool { return s.since.Load() != 0 }

// minGain is the least space that a checkpoint must free to be taken because of a shortage.
const minGain = 4 << 10

// worthAfter returns how long a shortage must last to justify a checkpoint that frees gain bytes: 3 s for 1 MiB, and a
// minute for minGain. The delay exists because a checkpoint may upload gigabytes, and it may be another program that
// has filled the disk. The delay shrinks as the gain grows. So the longest logs of a service are checkpointed first,
// whichever instance leads them, and the others only if that was not enough.
func worthAfter(gain int64) time.Duration {
	const atOnce = 16 << 20
	if gain < minGain {
		return forever
	}
	return time.Duration((math.Sqrt(atOnce/float64(gain)) - 1) * float64(time.Second))
}
