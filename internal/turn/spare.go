package turn

import "slices"

// Spare is the turn of a worker in a session's parallel scan (rule 4 of the package comment).
type Spare struct {
	scheduler *Scheduler
	ticket    *ticket
}

// MostSpares returns how many workers the session could have now, if no other statement computed.
func (t *Taker) MostSpares() int {
	if t == nil {
		return 0
	}
	_, processors := t.scheduler.capacity(t.scheduler.now())
	return max(0, processors-1)
}

// MaybeSpare takes a turn for a worker, if a processor is free in addition to the one that the session uses.
func (t *Taker) MaybeSpare() (_ Spare, ok bool) {
	s, own := t.scheduler, t.held()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	s.dispatchLocked(now)
	_, processors := s.capacity(now)
	if !slices.Contains(s.held, own) { // the session is computing without a turn, in its grace
		processors--
	}
	if len(s.held) >= processors {
		return Spare{}, false
	}
	spare := &ticket{role: t.role, began: now, expires: now + longExpiry}
	s.held = append(s.held, spare)
	return Spare{s, spare}, true
}

// Wanted reports whether the worker should end, because a statement or the log needs its processor.
func (w Spare) Wanted() bool {
	s := w.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	_, processors := s.capacity(now)
	return !s.waiting.empty() || len(s.held) > processors || now >= w.ticket.expires
}

// End gives the turn back.
func (w Spare) End() { w.scheduler.exchange(w.ticket, nil) }
