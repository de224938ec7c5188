package memory

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
)

// A cursor, a suspended portal or a slow export keeps its rows for as long as its client likes, and its session does
// nothing meanwhile. So the session parks the statement, and any goroutine that needs the memory may spill the rows to
// a file:
//
//	running ── Account.Park ──▶ idle ── Limit.SpillIdle, or before a refusal ──▶ spilled
//	   ▲                         │                                                  │
//	   └────── Ledger.Resume ────┴──────────────────────────────────────────────────┘
//
// Spilling only moves rows that are ready. It reads no input and evaluates no expression, so the client cannot notice
// it. Running the query to its end instead would also free the keys of hash tables, but could take any time.

// idleStatements are the parked statements of a node that have something to spill.
type idleStatements struct {
	freed atomic.Int64 // bytes that were spilled since the last forced collection

	mu      sync.Mutex // guards ledgers
	ledgers list.List  // of *Ledger; the one that has been idle longest comes first
}

// parking is the part of a Ledger that lets its statement spill while the statement is idle. The session's goroutine
// owns it.
type parking struct {
	resumable bool          // see Resume
	offers    map[any]offer // by site
	element   *list.Element // in idleStatements.ledgers, or removed from it by a spill; nil while the statement runs
	spilling  sync.Mutex    // held while another goroutine calls the offers
	listed    bool          // element is in the list; idleStatements.mu guards it
}

// offer records one call of Budget.Offer.
type offer struct {
	spill func(bytes int64) bool
	left  int64 // bytes that stay in memory
}

// Offer registers a function that frees the memory of b while the statement is idle. Another goroutine may call the
// function spill, possibly more than once, and passes it the counted size. The function reports whether it has
// succeeded. The statement must be able to continue either way.
func (b *Budget) Offer(spill func(bytes int64) bool) {
	l := b.Ledger
	if !l.resumable || l.Account == nil {
		return
	}
	if l.offers == nil {
		l.offers = make(map[any]offer)
		l.Account.running = append(l.Account.running, l)
	}
	l.offers[b.key()] = offer{spill, b.Unspillable}
}

// Resume takes the statement back for its session, and waits if it is being spilled. A statement that never calls
// Resume is never spilled.
func (l *Ledger) Resume() {
	l.resumable = true
	if l.element != nil {
		l.unpark()
	}
}

func (l *Ledger) unpark() {
	l.spilling.Lock()
	defer l.spilling.Unlock()
	l.Account.role.node.idle.remove(l)
	l.element, l.Account.running = nil, append(l.Account.running, l)
}

func (l *Ledger) withdrawOffers() {
	if l.offers != nil {
		l.Resume()
		l.offers, l.Account.running = nil, slices.DeleteFunc(l.Account.running, func(other *Ledger) bool { return other == l })
	}
}

// Park marks the session's statements as idle, so that other goroutines may spill them. The session's goroutine calls
// it before it waits for the client, when no statement is computing a row.
func (a *Account) Park() {
	if len(a.running) == 0 {
		return
	}
	idle := &a.role.node.idle
	idle.mu.Lock()
	defer idle.mu.Unlock()
	for _, l := range a.running {
		l.element, l.listed = idle.ledgers.PushBack(l), true
	}
	a.running = nil
}

// SpillIdle spills idle statements while the node holds more than half of its limit. Call it several times a second.
func (l *Limit) SpillIdle() {
	l.idle.spill(nil, l.held()-l.idle.freed.Load()-l.half())
	if l.idle.freed.Load() > l.margin() {
		l.collectSpilled(0)
	}
}

// collectSpilled frees the rows that were spilled, unless another goroutine has just done so.
func (l *Limit) collectSpilled(wanted int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.idle.freed.Load() > 0 {
		l.collectLocked(wanted)
	}
}

// spill spills idle statements of a role until it has freed the given bytes. A nil role means all roles. It reports
// whether it has freed anything.
func (s *idleStatements) spill(role *Role, bytes int64) bool {
	s.mu.Lock()
	attempts := s.ledgers.Len() + 1 // bound the loop, since a busy cursor rejoins the list at once
	s.mu.Unlock()
	total := int64(0)
	for ; total < bytes && attempts > 0; attempts-- {
		l := s.oldest(role)
		if l == nil {
			break
		}
		total += s.spillOne(l)
	}
	return total > 0
}

// spillOne spills one statement. The statement stays in the list until the spill is complete, so that other sessions
// that need its memory wait for the spill instead of being refused.
func (s *idleStatements) spillOne(l *Ledger) (freed int64) {
	l.spilling.Lock()
	defer l.spilling.Unlock()
	if !s.has(l) { // it was resumed or spilled meanwhile
		return 0
	}
	for site, o := range l.offers {
		if o.spill(l.counted(site)) {
			freed += l.lower(site, o.left)
		}
	}
	s.freed.Add(freed)
	s.remove(l)
	return freed
}

func (s *idleStatements) oldest(role *Role) *Ledger {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := s.ledgers.Front(); e != nil; e = e.Next() {
		if l := e.Value.(*Ledger); role == nil || l.role() == role {
			return l
		}
	}
	return nil
}

func (s *idleStatements) has(l *Ledger) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return l.listed
}

func (s *idleStatements) remove(l *Ledger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledgers.Remove(l.element)
	l.listed = false
}
