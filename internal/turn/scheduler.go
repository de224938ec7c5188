package turn

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// length is the length of a turn: how long a statement computes before it queues again.
	length = 3 * time.Millisecond
	// expiry is when a turn that was not given back stops counting.
	expiry = 4 * length
	// longExpiry replaces expiry for work that is known to compute, but cannot call Step.
	longExpiry = 250 * time.Millisecond
	// loneShare is the share of a node's processor time that statements may use while the log is active, if the
	// node has fewer than two processors.
	loneShare = 0.75
	// logQuiet is how long after an append or a renewal the node expects another.
	logQuiet = time.Second
)

// Role is the OID of a role.
type Role uint32

// Scheduler hands out the turns of a node. Any goroutine may call it. Its times count from its creation.
//
// For example, with four processors and a busy log there are three turns. If role a runs fifty scans and role b
// runs one, each role gets about half of the turns' time, as far as it can use it, and the fourth processor stays
// free for appends. A plain semaphore would not do: it would serve the fifty scans first, and a holder that blocks
// would never give its place back.
type Scheduler struct {
	processors int     // the number of whole processors, at least 1
	gapRatio   float64 // the length of a gap divided by the work before it; 0 if the node needs no gaps
	storing    func() bool
	created    time.Time
	quietAt    atomic.Int64 // see NoteLogUse

	mu       sync.Mutex // guards what follows, and the times of tickets
	held     []*ticket
	waiting  rotation
	worked   time.Duration // the time spent in turns since the last gap
	gapUntil time.Duration
	timer    *time.Timer // calls dispatch while statements wait
}

// ticket is one turn, from the moment it is requested until it ends.
type ticket struct {
	role           Role
	first          bool          // its statement has had no turn yet
	granted        chan struct{} // closed when the turn begins
	asked          time.Duration
	began, expires time.Duration
}

// NewScheduler returns the scheduler for the given number of processors, which may be a fraction under a CPU
// quota. storing reports whether the node's replicas have stored entries within the last second, which may come
// from the sessions of other nodes.
func NewScheduler(processors float64, storing func() bool) *Scheduler {
	return &Scheduler{processors: max(1, int(processors)), gapRatio: max(0, 1/(loneShare*processors)-1),
		storing: storing, created: time.Now()}
}

func (s *Scheduler) now() time.Duration { return time.Since(s.created) }

// NoteLogUse says that a session has begun an append or a renewal at the given time. It updates s.quietAt only
// occasionally, so that the processors can share that field's cache line.
func (s *Scheduler) NoteLogUse(at time.Time) {
	if quietAt := at.Sub(s.created) + logQuiet; int64(quietAt) > s.quietAt.Load() {
		s.quietAt.Store(int64(quietAt + logQuiet/16))
	}
}

// capacity returns how many turns there are, and how many processors they may fill. While the log is idle there are more
// turns than processors, since some of their holders wait for the disk.
func (s *Scheduler) capacity(now time.Duration) (turns, processors int) {
	if int64(now) >= s.quietAt.Load() && !s.storing() {
		return 2 * s.processors, s.processors
	}
	processors = s.processors - max(1, s.processors/4)
	return max(1, processors), processors
}

// exchange ends one ticket and queues another. The ticket in the parameter ended may hold a turn, or may still be
// waiting. Either parameter may be nil.
func (s *Scheduler) exchange(ended, next *ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if i := slices.Index(s.held, ended); i >= 0 {
		s.held = slices.Delete(s.held, i, i+1)
		s.chargeLocked(ended, now)
	} else if ended != nil {
		s.waiting.remove(ended)
	}
	if next != nil {
		next.asked = now
		s.waiting.add(next)
	}
	s.dispatchLocked(now)
}

// chargeLocked counts the time of a turn that ends. Turns differ in length, because one step may parse a large document.
func (s *Scheduler) chargeLocked(t *ticket, now time.Duration) {
	took := min(now, t.expires) - t.began
	s.worked += took
	if !s.waiting.empty() {
		s.waiting.charge(t.role, min(took, now-s.waiting.since))
	}
}

func (s *Scheduler) dispatch() { s.exchange(nil, nil) }

// dispatchLocked grants the turns that are free. If statements are still waiting afterwards, it schedules another call
// of itself.
func (s *Scheduler) dispatchLocked(now time.Duration) {
	for _, t := range s.held {
		if t.expires <= now {
			s.chargeLocked(t, now)
		}
	}
	s.held = slices.DeleteFunc(s.held, func(t *ticket) bool { return t.expires <= now })
	turns, processors := s.capacity(now)
	if processors > 0 {
		s.worked = 0
	} else if s.worked >= length {
		s.worked, s.gapUntil = 0, now+time.Duration(s.gapRatio*float64(s.worked))
	}
	for now >= s.gapUntil && len(s.held) < turns && !s.waiting.empty() {
		t := s.waiting.next()
		t.began, t.expires = now, now+expiry
		s.held = append(s.held, t)
		close(t.granted)
	}
	if s.waiting.empty() {
		return
	}
	again := expiry
	if now < s.gapUntil {
		again = s.gapUntil - now
	}
	if s.timer == nil {
		s.timer = time.AfterFunc(again, s.dispatch)
	} else {
		s.timer.Reset(again)
	}
}

func (s *Scheduler) extend(t *ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.expires = t.began + longExpiry
}

// Demand is what the statements of one role ask of the processors at a moment.
type Demand struct {
	Role    Role
	Holding int           // the number of turns that the role holds
	Waiting int           // the number of its statements that wait
	Longest time.Duration // the longest time that one of those statements has waited for its next turn
}

// Demands lists the roles that hold or wait for turns, the greatest demand first.
func (s *Scheduler) Demands() []Demand {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, byRole := s.now(), make(map[Role]Demand)
	s.dispatchLocked(now)
	for _, l := range s.waiting.lines {
		d := Demand{Role: l.role}
		for _, t := range slices.Concat(l.first, l.later) {
			d.Waiting, d.Longest = d.Waiting+1, max(d.Longest, now-t.asked)
		}
		byRole[l.role] = d
	}
	for _, t := range s.held {
		d := byRole[t.role]
		d.Role, d.Holding = t.role, d.Holding+1
		byRole[t.role] = d
	}
	return slices.SortedFunc(maps.Values(byRole), func(a, b Demand) int {
		return cmp.Or(cmp.Compare(b.Holding+b.Waiting, a.Holding+a.Waiting), cmp.Compare(a.Role, b.Role))
	})
}
