package sequencer

import "time"

// Steady says how many reads or appends are needed to move a sequencer to another node, and for how long those reads
// or appends must go on.
type Steady struct {
	Count int
	For   time.Duration
}

// streak counts events that follow each other closely.
type streak struct {
	first, last time.Time
	count       int
}

// add counts an event, and returns true if the streak has now lasted long enough to be steady. The next event then
// begins a new streak. An event after a pause of more than maxPause also begins a new streak.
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
