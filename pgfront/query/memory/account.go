package memory

import (
	"sync"
	"sync/atomic"
)

// allowance is what a session may keep in any case, so that it can run small statements and free the rest.
const allowance = 512 << 10

// Account is the part of a Role that one session keeps. Closing it frees whatever was not released. Any goroutine
// may call it.
type Account struct {
	role *Role
	// Admitted is how many bytes the session has been granted for its current large message. Values within that are
	// not refused because entries on their way to the disk have filled the heap since.
	Admitted atomic.Int64

	mu     sync.Mutex // guards what follows, and the Charges and Ledgers of the account
	used   int64
	closed bool
}

// NewAccount begins to count for a session.
func (r *Role) NewAccount() *Account { return &Account{role: r} }

// Role returns the role of the session.
func (a *Account) Role() *Role { return a.role }

// Close ends the count. Later charges have no effect.
func (a *Account) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.role.add(-a.used)
	a.used, a.closed = 0, true
}

// addLocked counts bytes more, or fewer. It fails if the quota has no room for them and for spare bytes more.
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

// Charge is the memory of one thing that a session keeps. The zero value counts nothing. One goroutine owns it.
type Charge struct {
	account *Account
	bytes   int64
}

// Bytes is what the charge counts.
func (c *Charge) Bytes() int64 { return c.bytes }

// Count sets the size of the thing. It fails, and changes nothing, if that exceeds the role's quota.
func (c *Charge) Count(a *Account, bytes int64) error {
	_, err := c.set(a, bytes)
	return err
}

// Keep is Count for a thing that stays as long as the client likes, so the heap must have room as well.
func (c *Charge) Keep(a *Account, bytes int64) error {
	before := c.bytes
	used, err := c.set(a, bytes)
	if err == nil && bytes > before && used > allowance {
		if err = a.role.Check(); err != nil {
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

// set returns what the whole account counts afterwards.
func (c *Charge) set(a *Account, bytes int64) (used int64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err = a.addLocked(bytes-c.bytes, 0); err == nil {
		c.account, c.bytes = a, bytes
	}
	return a.used, err
}

// Ledger counts what one execution of a statement keeps, by the place in its plan. An operator that starts again
// replaces its earlier count, so operators need not say when they are done. Without an Account it counts nothing.
// Any goroutine may call it.
type Ledger struct {
	Account *Account
	sites   map[any]int64
	closed  bool
}

// Set counts bytes for a site. It fails if the quota has no room for them and for spare bytes more.
func (l *Ledger) Set(site any, bytes, spare int64) error {
	if l.role() == nil {
		return nil
	}
	l.Account.mu.Lock()
	defer l.Account.mu.Unlock()
	if l.closed { // a computation that was left behind: see RunDetached
		return nil
	}
	if err := l.Account.addLocked(bytes-l.sites[site], spare); err != nil {
		return err
	}
	if l.sites == nil {
		l.sites = make(map[any]int64)
	}
	l.sites[site] = bytes
	return nil
}

// role returns the role for which l counts, or nil.
func (l *Ledger) role() *Role {
	if l == nil || l.Account == nil {
		return nil
	}
	return l.Account.role
}

// Check is Role.Check, or Limit.Check of node without an Account.
func (l *Ledger) Check(node *Limit) error {
	if r := l.role(); r != nil {
		return r.Check()
	}
	return node.Check()
}

// Close releases all that was counted.
func (l *Ledger) Close() {
	if l.Account == nil {
		return
	}
	l.Account.mu.Lock()
	defer l.Account.mu.Unlock()
	for _, bytes := range l.sites {
		_ = l.Account.addLocked(-bytes, 0) // a smaller size is never refused
	}
	l.sites, l.closed = nil, true
}
