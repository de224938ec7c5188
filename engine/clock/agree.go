package clock

import (
	"math"
	"slices"
	"time"
)

// The agreed time is the median of the machines' clocks. A node knows only a range for that median, because a
// measurement is exact only to half its round trip, and the clock of a node that does not answer may show anything.
//
//	machines   A 10:00:00     B 10:00:02     C 10:00:50
//	all answer                [ B ]
//	A is down                 [ B ................. C ]
//
//	A1  A node changes its time only if its time is surely outside the range. So neither a slow answer nor a missing node undoes
//	    a correction, and a node whose clock is good makes no correction.
//	A2  Within the range, a node follows the peer that is furthest ahead. It can step forward at once, but go back only slowly.
//	A3  The first nodes to start take the beginning of the range, for the reason in A2, or a later date that is on their disks.

// measured is a measurement of another node's clock. The clock is surely between low and high.
type measured struct{ low, best, high origin }

// measure returns the measurement of a clock that was read with an uncertainty of err. If this machine's clock (own)
// lies within that uncertainty, the best guess is that the two clocks are equal.
func measure(read origin, err time.Duration, own origin) measured {
	margin := origin(err.Microseconds()) + rounding
	m := measured{read - margin, read, read + margin}
	if m.low <= own && own <= m.high {
		m.best = own
	}
	return m
}

// rounding is how much two origins (see the type) of the same clock may differ because of rounding, in µs.
const rounding = 5

// earliest is the time of a node that has no time of its own to preserve yet (A3).
const earliest origin = math.MinInt64

// NotBefore tells the clock about a timestamp that the node stored before its start. The clock tries not to start
// earlier than that (A3).
func (c *Clock) NotBefore(wall int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if stored := originOf(wall, c.Now()); stored.agrees(c.own) && (!c.settled || stored > c.agreed) {
		c.floor = max(c.floor, stored)
		c.compareSoon()
	}
}

// agree returns the time that a node should use, given that it has used current so far. ok is false unless there is a
// machine clock with which the machine clocks of a majority of all nodes agree, to within Tolerance.
func agree(current, own origin, readings []reading, nodes int) (_ origin, ok bool) {
	machines := []measured{{own, own, own}}
	for _, r := range readings {
		machines = append(machines, r.machine)
		if r.known && r.agreed.low > current {
			current = r.agreed.best
		}
	}
	majority := nodes/2 + 1
	if !slices.ContainsFunc(machines, func(m measured) bool { return countAgreeing(machines, m) >= majority }) {
		return 0, false
	}
	if begin := ranked(machines, len(machines)-majority); current < begin.low {
		return begin.best, true
	}
	if end := ranked(machines, majority-1); current > end.high {
		return end.best, true
	}
	return current, true
}

func countAgreeing(clocks []measured, with measured) (n int) {
	for _, m := range clocks {
		if m.best.agrees(with.best) {
			n++
		}
	}
	return n
}

// ranked returns bounds for the clock that would be at index behind if the clocks were sorted by their true times. The
// errors of measurement may hide which clock that is, so the lower and the upper bounds are sorted separately.
func ranked(clocks []measured, behind int) measured {
	var low, best, high []origin
	for _, m := range clocks {
		low, best, high = append(low, m.low), append(best, m.best), append(high, m.high)
	}
	slices.Sort(low)
	slices.Sort(best)
	slices.Sort(high)
	return measured{low[behind], best[behind], high[behind]}
}

// skewLocked returns a lower bound for the difference between the times with which the nodes date entries. It ignores
// a peer that does not know the agreed time yet, because that peer learns the time from this node before it dates an
// entry.
func (c *Clock) skewLocked(readings []reading) time.Duration {
	here := c.shownLocked(c.Now())
	latest, soonest := here, here
	for _, r := range readings {
		if (r.known || !c.known) && r.agreed.best.agrees(here) {
			lead := r.slew.left(c.Now())
			latest, soonest = max(latest, r.agreed.low+lead), min(soonest, r.agreed.high+lead)
		}
	}
	return latest.since(soonest)
}

// Skew says how far the nodes' times of day are apart.
type Skew struct {
	// Left is the offset that was not yet corrected at the last comparison, beyond the error of the measurement.
	Left time.Duration
	// Total is the sum of all increases of Left and all steps of this node's time. Changes smaller than the constant
	// noticeable do not count.
	Total time.Duration
}

// Since returns how far the times may have been apart between an earlier Skew and s.
func (s Skew) Since(earlier Skew) time.Duration {
	return max(s.Left, earlier.Left+s.Total-earlier.Total)
}

// Skew returns the present skew.
func (c *Clock) Skew() Skew {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.skew
}
