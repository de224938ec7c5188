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
	// patience is how long a loan waits before it fails, counted from the last grant to its role. It does not apply to
	// workspaces, because only running statements hold those, and running statements end.
	patience = 30 * time.Second
	// period is how long a borrower is expected to take to allocate a granted loan. After that time, the loan shows on
	// the heap.
	period = 500 * time.Millisecond
	// reviewEvery is how often the lender retries the waiting loans. It has to poll, since nothing signals a change of
	// the balance.
	reviewEvery = 100 * time.Millisecond
	// leastInput is the floor of Input on a small node. Clients hold such loans for a long time, so the floor has room
	// for over a hundred of them.
	leastInput = 32 << 20
)

var errSpent = &pgerror.Error{Code: pgerrcode.OutOfMemory, Message: "out of memory",
	Detail: "Other sessions use the memory for large messages and rows, and have not freed any for 30 seconds.",
	Hint:   "Try again later, close cursors, or start the node with a larger --query-memory."}

// lender grants the loans of a node, in one of two ways.
//
// Each purpose has a floor, and loans within the floor are granted whatever the balance is. Large entries thus still
// move, a few at a time, when sorts and cursors have filled the heap.
//
// The floor is not enough, because a client can keep a loan for any time by not sending the rest of its message. So
// the lender also grants overdrafts, which are loans beyond the floor, while the balance has room. A new overdraft is
// not on the heap yet, so a hundred sessions that begin at once would all see the same free memory. To prevent that,
// an overdraft counts as promised for one or two periods, until the heap shows it.
type lender struct {
	node    *Limit
	created time.Time

	mu        sync.Mutex // guards what follows, and all loans
	desks     [purposes]desk
	promised  promises // all overdrafts
	messages  promises // the overdrafts for Message and Input
	copying   int64    // bytes of all loans for Copy
	reviewing bool     // a call of review is scheduled
}

// promises maps each period to the bytes of the overdrafts that were granted in it.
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

// recent returns the bytes of the overdrafts that may not show on the heap yet.
func (p promises) recent(now int64) int64 { return p[now] + p[now-1] }

// desk holds the floor and the queues of one purpose.
type desk struct {
	floor  int64
	lent   int64     // the part of the floor that is lent; a single loan may exceed the floor
	lentAt time.Time // when the floor was last lent
	lines  []*line   // one for each role with waiting loans, served in rotation
}

// line has the waiting loans of one role, in the order of their arrival.
type line struct {
	role  *Role
	loans []*Loan
	moved time.Time // when the line was created, or one of its loans was last granted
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

// try grants a loan immediately, unless it would overtake waiting loans. A loan that already holds bytes may overtake,
// because the waiting loans need it to finish.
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
	case n.Purpose == Copy:
		// Count all loans for Copy, since they may take longer than two periods to fill. Also leave room for appending
		// the copied rows.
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

// promiseLocked adds some bytes of a loan's overdraft to the promised memory. A negative number subtracts them.
func (l *lender) promiseLocked(n *Loan, bytes int64) {
	l.promised.add(n.period, bytes)
	if n.Purpose.fillsSocket() {
		l.messages.add(n.period, bytes)
	}
}

func (l *lender) period() int64 { return int64(time.Since(l.created) / period) }

// force grants a loan that must not wait. Like a value that is being built, the loan may use the headroom.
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

// setLocked changes the size of a loan, and updates all counts that include it.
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

// enqueue adds a loan to its role's line, and returns its request. A loan that is already waiting keeps its place.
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
		// Two COPY rows that each hold half of the floor would wait for each other forever. The bytes that this loan
		// holds are on the heap by now, so turn them into an overdraft, and put the loan first in its line.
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

// serveLocked grants as many waiting loans as it can. Only the first role's line may use the floor, since small loans
// could otherwise starve a large one.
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

// review grants waiting loans from memory that has become free, and fails the loans that have waited too long.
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

// clearFloorLocked frees the floor for waiting loans, by turning the loans that occupy it into overdrafts as far as
// the balance allows. An idle cursor can hold its entry indefinitely, and the heap shows that entry by now.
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
