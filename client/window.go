package client

import (
	"slices"
	"sync"
)

// window limits the bytes of the appends that are sent and not answered. A renewal waits behind those appends, so
// on a slow network or disk a fixed limit could delay it beyond a short lease. As in TCP, the limit doubles in
// each round of prompt answers, and halves in each round of late ones.
//
// All partitions of an instance share one window, because they share its sessions and its network. A link is one
// claim's pipeline of requests. Links that have to wait are served in the order in which they asked.
type window struct {
	most int64 // the greatest limit

	mu          sync.Mutex // guards what follows, and the shares
	used, limit int64
	waiting     []*windowShare // empty while used < limit
}

const (
	minWindow       = 64 << 10
	initialWindow   = 512 << 10
	maxSharedWindow = 4 * maxBacklog

	// smallAppend is the cost up to which a link with nothing in flight does not wait for other links.
	smallAppend = 2 << 10
)

func newWindow(most int64) *window { return &window{most: most, limit: initialWindow} }

// windowShare is what one link has of a window.
type windowShare struct {
	window *window
	wake   chan<- struct{} // is signalled when the link's turn has come

	used     int64
	wanted   int64 // not zero while it waits
	reserved int64 // the bytes that the link wanted when its turn came; part of window.used
}

// take reports whether the link may send a request now. If not, it gets in line.
func (s *windowShare) take(cost int64) bool {
	w := s.window
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case s.wanted > 0:
		return false
	case s.reserved > 0, w.used < w.limit, s.used == 0 && cost <= smallAppend:
		w.used += cost - s.reserved
		s.used, s.reserved = s.used+cost, 0
		return true
	}
	s.wanted, w.waiting = cost, append(w.waiting, s)
	return false
}

func (s *windowShare) answered(cost int64, late bool) {
	w := s.window
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case late:
		w.limit = max(w.limit-cost/2, minWindow)
	case w.used >= w.limit/2: // grow the limit only while it is being used
		w.limit = min(w.limit+cost, w.most)
	}
	s.used -= cost
	w.freeLocked(cost)
}

// leaveLine removes the link from the line. A link calls it when it no longer has the request for which it was
// waiting.
func (s *windowShare) leaveLine() {
	w := s.window
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting = slices.DeleteFunc(w.waiting, func(other *windowShare) bool { return other == s })
	w.freeLocked(s.reserved)
	s.wanted, s.reserved = 0, 0
}

// close gives back the share of a link that has ended.
func (s *windowShare) close() {
	s.leaveLine()
	s.window.mu.Lock()
	defer s.window.mu.Unlock()
	s.window.freeLocked(s.used)
}

// freeLocked reserves the free space for the first links in line, so that one which is slow to send holds up no other.
func (w *window) freeLocked(cost int64) {
	w.used -= cost
	for len(w.waiting) > 0 && w.used < w.limit {
		next := w.waiting[0]
		w.waiting, w.used = w.waiting[1:], w.used+next.wanted
		next.reserved, next.wanted = next.wanted, 0
		signal(next.wake)
	}
}
