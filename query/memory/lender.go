package memory

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

const (
	// patience is how long a loan waits while no loan of its role is granted. It does not apply to a workspace:
	// only running statements hold those, and they will end.
	patience = 30 * time.Second
	// period is the least time in which a loan is expected to show on the heap.
	period = 500 * time.Millisecond
	// reviewEvery is how often waiting loans are compared with the balance, which changes without notice.
	reviewEvery = 100 * time.Millisecond
	// leastInput is the floor of Input on a small node. Clients hold those loans for long, so it has room for over a hundred.
	leastInput = 32 << 20
)

var errSpent = &pgerror.Error{Code: pgerrcode.OutOfMemory, Message: "out of memory",
	Detail: "Other sessions use the memory for large messages and rows, and have not freed any for 30 seconds.",
	Hint:   "Try again later, close cursors, or start the node with a larger --query-memory."}

// lender grants the loans of a node, in one of two ways.
//
// Up to the floor of its purpose, a loan is granted whatever the balance. So large entries still move, a few at a time,
// while sorts and cursors have filled the heap.
//
// A client may keep a loan for any time, by not sending the rest of its message. So there are overdrafts beyond the
// floor, while the balance has room. The balance alone would not do: a hundred sessions that begin at once would all
// find the same room. Therefore an overdraft counts as promised for one or two periods, until the heap shows it.
type lender struct {
	node    *Limit
	created time.Time

	mu        sync.Mutex // guards what follows, and all loans
	desks     [purposes]desk
	promised  promises // all overdrafts
	messages  promises // those for Message and Input
	copying   int64    // bytes of all loans for Copy
	reviewing bool     // review is going to run
}

// promises has the bytes of overdrafts by their period.
type promises map[int64]int64

func (p promises) add(period, bytes int64) {
	if bytes == 0 {
		return
	}
	p[period] += bytes
	if p[period] == 0 {
		delete(p, period)
	}
}

// recent sums those that may not show on the heap yet.
func (p promises) recent(now int64) int64 { return p[now] + p[now-1] }

// desk has the loans of one purpose.
type desk struct {
	floor  int64
	lent   int64     // of the floor. A loan that is alone may exceed it
	lentAt time.Time // when the floor was last lent
	lines  []*line   // none is empty. They are served in rotation
}

// line has the waiting loans of one role, in the order of their arrival.
type line struct {
	role  *Role
	loans []*Loan
	moved time.Time // when it began, or one of its loans was granted
}

func newLender(node *Limit, transit int64) *lender {
	return &lender{node: node, created: time.Now(), promised: promises{}, messages: promises{}, desks: [purposes]desk{
		Input: {floor: max(transit/2, leastInput)}, Copy: {floor: transit / 2}, Message: {floor: transit},
		Read: {floor: transit / 2}, Serve: {floor: transit / 4}, Ahead: {floor: transit / 4},
		Work: {floor: max(node.quarter(), leastWorkspaces*WorkspaceBytes)}, Spill: {floor: leastWorkspaces * WorkspaceBytes},
	}}
}

func (d *desk) lineOf(role *Role) *line {
	if i := slices.IndexFunc(d.lines, func(q *line) bool { return q.role == role }); i >= 0 {
		return d.lines[i]
	}
	return nil
}

// try grants a loan at once, unless that would overtake others. One that has bytes already may overtake, because the
// others are waiting for it to finish.
func (l *lender) try(n *Loan, bytes int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := &l.desks[n.Purpose]
	switch {
	case n.request.Load() != nil:
		return false
	case len(d.lines) == 0 || n.Bytes() > 0:
		return l.lendFloorLocked(n, bytes) || l.overdrawLocked(n, bytes)
	}
	return d.lineOf(n.Account.role) == nil && l.overdrawLocked(n, bytes)
}

func (l *lender) lendFloorLocked(n *Loan, bytes int64) bool {
	d := &l.desks[n.Purpose]
	others := d.lent - (n.Bytes() - n.overdraft)
	if alone := others == 0 && !n.Purpose.isOptional(); !alone && others+bytes > d.floor {
		return false
	}
	l.setLocked(n, bytes, 0)
	d.lentAt = time.Now()
	return true
}

func (l *lender) overdrawLocked(n *Loan, bytes int64) bool {
	bound, role := l.node.Bytes, n.Account.role
	switch {
	case n.Purpose == Ahead:
		bound = l.node.half()
	case n.Purpose == Copy: // these may be in use for longer than two periods, and the append needs room too
		bound -= l.copying + l.node.quarter()
	case n.Purpose == Work && role.working < ownWorkspaces*WorkspaceBytes:
		bound = math.MaxInt64
	case role.keepsMuch() && (n.Purpose != Message || !role.quota().Superuser):
		bound -= l.node.quarter()
	}
	if l.isInBurst(n) {
		bound -= l.node.unfilledSockets()
	}
	return l.overdrawUpToLocked(bound, n, bytes)
}

func (l *lender) overdrawUpToLocked(bound int64, n *Loan, bytes int64) bool {
	more := max(0, bytes-n.Bytes())
	if l.node.taken()+l.promised.recent(l.period())+more > bound {
		return false
	}
	l.setLocked(n, n.Bytes()+more, n.overdraft+more)
	return true
}

// isInBurst reports whether many other messages or COPYs have just begun.
func (l *lender) isInBurst(n *Loan) bool {
	now := l.period()
	others := l.messages.recent(now)
	if n.period >= now-1 {
		others -= n.overdraft
	}
	return n.Purpose.fillsSocket() && others > l.node.margin()
}

// promiseLocked enters the overdraft of a loan in the promises, or with negative bytes takes it out.
func (l *lender) promiseLocked(n *Loan, bytes int64) {
	l.promised.add(n.period, bytes)
	if n.Purpose.fillsSocket() {
		l.messages.add(n.period, bytes)
	}
}

func (l *lender) period() int64 { return int64(time.Since(l.created) / period) }

// force is for a loan that must not wait. It may use the headroom, like a value that is being built.
func (l *lender) force(n *Loan, bytes int64) error {
	granted := func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dequeueLocked(n, nil)
		return l.overdrawUpToLocked(l.node.Bytes+l.node.headroom(), n, bytes)
	}
	if granted() {
		return nil
	}
	l.node.collectGarbage(bytes)
	if granted() {
		return nil
	}
	return l.node.refusal()
}

// setLocked changes the size of a loan in all books.
func (l *lender) setLocked(n *Loan, bytes, overdraft int64) {
	more := bytes - n.Bytes()
	n.Account.note(n.held(bytes) - n.held(n.Bytes()))
	l.desks[n.Purpose].lent += more - (overdraft - n.overdraft)
	l.promiseLocked(n, -n.overdraft)
	if overdraft > 0 {
		n.period = l.period()
	}
	l.promiseLocked(n, overdraft)
	n.overdraft = overdraft
	n.bytes.Store(bytes)
	n.Account.borrowed[n.Purpose].Add(more)
	n.Account.noteLoanLocked(n)
	switch n.Purpose {
	case Work:
		n.Account.role.working += more
	case Copy:
		l.copying += more
	}
}

func (l *lender) isOverdrawn(n *Loan) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return n.overdraft > 0
}

func (l *lender) repay(n *Loan) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.repayLocked(n)
}

func (l *lender) repayLocked(n *Loan) {
	l.dequeueLocked(n, nil)
	l.setLocked(n, 0, 0)
	l.serveLocked(&l.desks[n.Purpose])
}

// enqueue returns the request of a loan, which keeps its place if it has one.
func (l *lender) enqueue(n *Loan, bytes int64) *request {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := n.request.Load(); r != nil {
		return r
	}
	d, r := &l.desks[n.Purpose], &request{bytes: bytes, since: time.Now(), done: make(chan struct{})}
	q := d.lineOf(n.Account.role)
	if q == nil {
		q = &line{role: n.Account.role, moved: time.Now()}
		d.lines = append(d.lines, q)
	}
	place := len(q.loans)
	if n.Bytes() > 0 {
		// Two rows of COPY that each have half of the floor would wait for each other. What this one has read is on the
		// heap by now, so it leaves the floor, and goes first.
		l.setLocked(n, n.Bytes(), n.Bytes())
		place = 0
	}
	q.loans = slices.Insert(q.loans, place, n)
	n.request.Store(r)
	n.Account.noteLoanLocked(n)
	l.serveLocked(d)
	l.reviewLaterLocked()
	return r
}

// dequeueLocked ends the wait of a loan, if it waits.
func (l *lender) dequeueLocked(n *Loan, err error) {
	r := n.request.Swap(nil)
	if r == nil {
		return
	}
	d := &l.desks[n.Purpose]
	q := d.lineOf(n.Account.role)
	q.loans = slices.DeleteFunc(q.loans, func(other *Loan) bool { return other == n })
	d.lines = slices.DeleteFunc(d.lines, func(q *line) bool { return len(q.loans) == 0 })
	n.Account.noteLoanLocked(n)
	r.err = err
	close(r.done)
}

// serveLocked grants what it can. Only the first line gets the floor, or small loans would keep a large one out for ever.
func (l *lender) serveLocked(d *desk) {
	for i := 0; i < len(d.lines); {
		q := d.lines[i]
		n := q.loans[0]
		bytes := n.request.Load().bytes
		if granted := (i == 0 && l.lendFloorLocked(n, bytes)) || l.overdrawLocked(n, bytes); !granted {
			i++
			continue
		}
		q.moved, d.lines = time.Now(), append(slices.Delete(d.lines, i, i+1), q)
		l.dequeueLocked(n, nil)
	}
}

func (l *lender) reviewLaterLocked() {
	if !l.reviewing && slices.ContainsFunc(l.desks[:], func(d desk) bool { return len(d.lines) > 0 }) {
		l.reviewing = true
		time.AfterFunc(reviewEvery, l.review)
	}
}

// review serves the queues from memory that has become free, and fails the loans that have waited in vain.
func (l *lender) review() {
	l.node.Fits(l.node.quarter()) // frees spares and garbage, if they are in the way
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clearFloorLocked(Read)
	l.clearFloorLocked(Serve)
	for i := range l.desks {
		d := &l.desks[i]
		l.serveLocked(d)
		for _, q := range slices.Clone(d.lines) {
			for Purpose(i) != Work && len(q.loans) > 0 && min(time.Since(q.moved), q.waited()) > patience {
				l.dequeueLocked(q.loans[0], errSpent)
			}
		}
	}
	l.reviewing = false
	l.reviewLaterLocked()
}

// clearFloorLocked turns the loans that keep others from the floor into overdrafts, as far as the balance allows. An idle
// cursor holds its entry for as long as its client likes, and the heap shows that entry by now.
func (l *lender) clearFloorLocked(p Purpose) {
	if d := &l.desks[p]; len(d.lines) == 0 || time.Since(d.lentAt) < period {
		return
	}
	for a := range l.node.accounts.Range {
		for n := range a.(*Account).loans {
			if n.Purpose == p && n.Bytes() > n.overdraft && l.overdrawLocked(n, n.Bytes()) {
				l.setLocked(n, n.Bytes(), n.Bytes())
			}
		}
	}
}

func (q *line) waited() time.Duration { return time.Since(q.loans[0].request.Load().since) }
