package memory

import (
	"sync"
	"sync/atomic"
)

const (
	// allowance is the memory that a session may keep even if its role is over its quota. It lets the session run
	// small statements, for example to free what it holds.
	allowance = 512 << 10
	// minimum is the memory that a session may keep even if the node is full. It is enough for a writing client to
	// prepare its statements.
	minimum = 16 << 10
)

// Account counts the memory of one session, and adds it to the session's Role. All charges, ledgers, loans and spares
// of the session go through it. Closing the account releases whatever is still counted, so an error path cannot leak a
// count. Any goroutine may call it.
type Account struct {
	role     *Role
	noted    atomic.Int64 // see note
	spared   atomic.Int64 // bytes of spares
	borrowed [purposes]atomic.Int64
	waits    atomic.Int32 // the number of goroutines in Loan.Await

	loans    map[*Loan]struct{} // the loans that hold bytes or wait for them; guarded by lender.mu
	hasLoans atomic.Bool

	// The session's goroutine owns these.
	running []*Ledger               // the ledgers that have offers to spill, and are not parked
	texts   map[textKey]*sharedText // see TextCharge

	mu     sync.Mutex // guards what follows, and the Charges and Ledgers of the account
	used   int64
	spares map[droppable]int64 // with their bytes
	socket int64
	closed bool
}

// NewAccount begins to count for a session. The caller must close the account.
func (r *Role) NewAccount() *Account {
	a := &Account{role: r, loans: make(map[*Loan]struct{}), spares: make(map[droppable]int64),
		texts: make(map[textKey]*sharedText)}
	r.node.accounts.Store(a, nil)
	r.node.sessions.Add(1)
	return a
}

// Role returns the role of the session.
func (a *Account) Role() *Role { return a.role }

// Used returns all that is counted for the session.
func (a *Account) Used() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.used + a.noted.Load()
}

// Borrowed returns the sum of the session's loans for a purpose.
func (a *Account) Borrowed(p Purpose) int64 { return a.borrowed[p].Load() }

// Waits reports whether the session waits for a loan.
func (a *Account) Waits() bool { return a.waits.Load() > 0 }

// note counts memory that the node has chosen to spend on the session, such as a loan. Such memory helps to tell which
// role is large, but does not count against the quota.
func (a *Account) note(bytes int64) {
	a.noted.Add(bytes)
	a.role.noted.Add(bytes)
	a.role.node.counted.Add(bytes)
}

// SetSocket says how many bytes the kernel holds for the session.
func (a *Account) SetSocket(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setSocketLocked(bytes)
}

func (a *Account) setSocketLocked(bytes int64) {
	if more := bytes - a.socket; more != 0 && !a.closed {
		a.socket = bytes
		a.note(more)
		a.role.node.sockets.Add(more)
	}
}

// noteLoanLocked is called with lender.mu held, after a loan has changed.
func (a *Account) noteLoanLocked(n *Loan) {
	if n.Bytes() > 0 || n.request.Load() != nil {
		a.loans[n] = struct{}{}
	} else {
		delete(a.loans, n)
	}
	a.hasLoans.Store(len(a.loans) > 0)
}

// RepayAll repays all loans of a session that has no statement in progress. It is needed because a plan step that
// fails may not close its input.
func (a *Account) RepayAll() {
	if a.hasLoans.Load() {
		a.repayIf(func(*Loan) bool { return true })
	}
}

func (a *Account) repayIf(ends func(*Loan) bool) {
	l := a.role.node.lender
	l.mu.Lock()
	defer l.mu.Unlock()
	for n := range a.loans {
		if ends(n) {
			l.repayLocked(n)
		}
	}
}

// Close ends the count. Later charges have no effect.
func (a *Account) Close() {
	if _, open := a.role.node.accounts.LoadAndDelete(a); open {
		a.role.node.sessions.Add(-1)
	}
	a.RepayAll()
	a.dropSpares()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setSocketLocked(0)
	a.role.add(-a.used)
	a.used, a.closed = 0, true
}

// mayKeep returns an error if the node has no room for a session that keeps the given number of bytes. A session
// within its allowance is refused only if the node is well beyond its limit, which takes hundreds of such sessions.
func (a *Account) mayKeep(used int64) error {
	switch {
	case used > allowance:
		return a.role.Check()
	case used <= minimum || a.role.Used() <= a.role.node.little():
		return nil
	}
	return a.role.checkOverdraft()
}

// addLocked adds a number of bytes, which may be negative, to the count. It fails unless the quota has room for those
// bytes, and for the parameter spare in addition.
func (a *Account) addLocked(bytes, spare int64) error {
	if a.closed {
		return nil
	}
	if bytes <= 0 || a.used+bytes <= allowance {
		a.role.add(bytes)
	} else if err := a.role.take(bytes, spare); err != nil {
		return err
	}
	a.used += bytes
	return nil
}

// Charge counts the memory of one object that a session keeps, such as a cursor. The zero value counts nothing. One
// goroutine owns it.
type Charge struct {
	account *Account
	bytes   int64
}

// Bytes is what the charge counts.
func (c *Charge) Bytes() int64 { return c.bytes }

// Count sets the size of the object. If that would exceed the role's quota, it fails and changes nothing.
func (c *Charge) Count(a *Account, bytes int64) error {
	_, err := c.set(a, bytes)
	return err
}

// Keep is like Count for an object that lives as long as the client wants. It also checks that the node's heap has
// room.
func (c *Charge) Keep(a *Account, bytes int64) error {
	before := c.bytes
	used, err := c.set(a, bytes)
	if err == nil && bytes > before {
		if err = a.mayKeep(used); err != nil {
			_, _ = c.set(a, before) // a smaller size is never refused
		}
	}
	return err
}

// Release ends the charge.
func (c *Charge) Release() {
	if c.bytes != 0 {
		_, _ = c.set(c.account, 0) // a smaller size is never refused
	}
}

// set changes the size of the charge, and returns the total of the whole account afterwards.
func (c *Charge) set(a *Account, bytes int64) (used int64, err error) {
	err = a.role.withinQuota(func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if err := a.addLocked(bytes-c.bytes, 0); err != nil {
			return err
		}
		c.account, c.bytes, used = a, bytes, a.used
		return nil
	})
	return used, err
}
