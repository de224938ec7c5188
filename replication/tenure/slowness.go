package tenure

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// Slowness describes a world in which all nodes are slow, but still fast enough for leaders to stay, come and go as the
// package comment says.
type Slowness struct {
	Lease time.Duration
	Moves bool // the steps are short enough for moves of members and sessions

	Sync  time.Duration // the longest sync
	Delay time.Duration // the longest delay of a message
	Stall time.Duration // the longest time for which a process stands still, again and again
}

// DrawSlowness chooses slow disks, slow links, slow processors, or a mix of them.
func DrawSlowness(r *rand.Rand) Slowness {
	s := Slowness{Lease: [...]time.Duration{2, 5, 10, 10}[r.IntN(4)] * time.Second, Moves: r.IntN(2) == 0}
	step := s.Lease / StepsPerLease
	if s.Moves {
		step = s.Lease / StepsPerLeaseMoving
	}
	step = step * [...]time.Duration{10, 50, 75, 95}[r.IntN(4)] / 100
	shares := [...][3]time.Duration{{98, 2, 0}, {2, 98, 0}, {2, 2, 96}, {50, 50, 0}, {35, 30, 35}}[r.IntN(5)]
	s.Sync, s.Delay, s.Stall = step*shares[0]/200, step*shares[1]/200, step*shares[2]/300
	return s
}

// Trip is the longest round trip. It may meet a stall on either node.
func (s Slowness) Trip() time.Duration { return 2*s.Delay + 2*s.Stall }

// Step is the longest append. A write may have to wait for the sync before its own, and meet another stall.
func (s Slowness) Step() time.Duration { return s.Trip() + 2*s.Sync + s.Stall }

func (s Slowness) String() string {
	return fmt.Sprintf("lease %v, sync %v, delay %v, stall %v, moves %t", s.Lease, s.Sync, s.Delay, s.Stall, s.Moves)
}
