package memory

// Ledger counts what one execution of a statement keeps, by the place in its plan. An operator that starts again
// replaces its earlier count, so operators need not say when they are done. Without an Account it counts nothing.
// Any goroutine may call Set and Check.
type Ledger struct {
	Account *Account
	sites   map[any]int64
	closed  bool
	parking
}

// Set counts bytes for a site. It fails if the quota has no room for them and for spare bytes more.
func (l *Ledger) Set(site any, bytes, spare int64) error {
	if l.role() == nil {
		return nil
	}
	return l.role().withinQuota(func() error { return l.set(site, bytes, spare) })
}

func (l *Ledger) set(site any, bytes, spare int64) error {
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

func (l *Ledger) counted(site any) int64 {
	l.Account.mu.Lock()
	defer l.Account.mu.Unlock()
	return l.sites[site]
}

// lower counts at most so many bytes for a site, and returns the difference.
func (l *Ledger) lower(site any, most int64) int64 {
	l.Account.mu.Lock()
	defer l.Account.mu.Unlock()
	bytes := l.sites[site] - most
	if bytes <= 0 {
		return 0
	}
	l.sites[site] = most
	_ = l.Account.addLocked(-bytes, 0) // a smaller size is never refused
	return bytes
}

// role returns the role for which l counts, or nil.
func (l *Ledger) role() *Role {
	if l == nil || l.Account == nil {
		return nil
	}
	return l.Account.role
}

// Check is Role.Check, or Limit.Check of node without an Account. A statement that has waited for a large entry may work
// on it, within the headroom.
func (l *Ledger) Check(node *Limit) error {
	switch r := l.role(); {
	case r == nil:
		return node.Check()
	case l.Account.Borrowed(Read) > 0:
		return node.Reserve(0)
	default:
		return r.Check()
	}
}

// Close releases all that was counted.
func (l *Ledger) Close() {
	if l.Account == nil {
		return
	}
	l.withdrawOffers()
	l.Account.mu.Lock()
	defer l.Account.mu.Unlock()
	for _, bytes := range l.sites {
		_ = l.Account.addLocked(-bytes, 0) // a smaller size is never refused
	}
	l.sites, l.closed = nil, true
}
