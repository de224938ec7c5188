package sequencer

import "time"

// Steady says how many reads or appends it takes to move a sequencer, and for how long they have to go on.
type Steady struct {
	Count int
	For   time.Duration
}

// streak counts events that follow each other closely.
type streak struct {
	first, last time.Time
	count       int
}

// add counts an event. If that makes the streak steady, add returns true, and the next event begins a new streak. So does
// an event after a pause of more than maxPause.
func (s *streak) add(now time.Time, maxPause time.Duration, steady Steady) bool {
	if s.count == 0 || now.Sub(s.last) > maxPause {
		s.first, s.count = now, 0
	}
	s.last = now
	s.count++
	if s.count < steady.Count || now.Sub(s.first) < steady.For {
		return false
	}
	s.count = 0
	return true
}
