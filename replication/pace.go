package replication

import "time"

// Pace is how long a round trip between nodes has lately taken, if that is longer than UsualTrip; otherwise it is 0.
//
// The timeouts of this package and of the layers above it suit round trips up to UsualTrip. When links or processors
// are slower than that, a fixed timeout ends work that is about to succeed, and the next try fares no better. So those
// timeouts are stretched in proportion. Leases that clients ask for are not stretched, and no invariant depends on the
// pace. Package pace measures the pace.
type Pace time.Duration

// UsualTrip is the longest round trip for which no timeout is stretched.
const UsualTrip = 200 * time.Millisecond

// PaceOf returns the pace of nodes whose round trips take the given time.
func PaceOf(trip time.Duration) Pace {
	if trip <= UsualTrip {
		return 0
	}
	return Pace(trip)
}

// Stretch returns timeout, lengthened in proportion to the pace.
func (p Pace) Stretch(timeout time.Duration) time.Duration {
	return max(timeout, time.Duration(float64(timeout)*float64(p)/float64(UsualTrip)))
}

// Trips returns the duration of n round trips at this pace. It is 0 while the nodes are not slow.
func (p Pace) Trips(n int) time.Duration { return time.Duration(n) * time.Duration(p) }

// SetPace tells the replica the pace for the timeouts that begin from now on.
func (r *Replica) SetPace(p Pace) { r.pace = p }

// SetPace tells the writer the pace for the timeouts that begin from now on.
func (w *Writer) SetPace(p Pace) { w.pace = p }
