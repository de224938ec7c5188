package memory

// Ledger counts the memory of one execution of a statement, separately for each site (operator) of its plan. An
// operator that restarts replaces its earlier count, so operators need not report when they are done. A Ledger without
// an Account counts nothing. Any goroutine may call Set and Check.
type Ledger struct {
	Account *Account
	sites   map[any]int64
	closed  bool
	parking
}

// Set replaces the count of a site with the given number of bytes. It fails unless the quota has room for those bytes,
// and for the parameter spare in addition.
func (l *Ledger) Set(site any, bytes, spare int64) error {
	if l.role() == nil {
		return nil
	}
	return l.role().withinQuota(func() error { return l.set(site, bytes, spare) })
}

func (l *Ledger) set(site any, bytes, spare int64) error {
	l.Account.mu.Lock()
	defer l.Account.mu.Unlock()
	if l.closed { // the caller is an abandoned computation: see RunDetached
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

// lower reduces the count of a site so that it does not exceed the given limit. It returns by how much the count has
// fallen.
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

// Check calls Role.Check, or node.Check if the ledger has no Account. A statement that holds a loan for a large entry
// must be able to process that entry. So for such a statement, Check fails only if the heap exceeds the limit plus the
// headroom (see reserve.go).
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
