package memory

import "github.com/walle-log/walle/query/datum"

// Checking the heap before a large allocation is not enough, because sixty sessions would all see the same free
// memory. So the memory of a value is reserved while the value is being built. After that, the heap accounts for the
// value as long as it is live. Keeping the reservation until the statement ends would fail a scan that builds and
// drops one value for each row.

// headroom is how far the values of all sessions together may push the heap beyond the limit. It lets a statement
// build a value even when sorts and caches have filled the heap. Limit.Padding is heap that takes no real memory. It is
// subtracted because Go's own memory limit counts it anyway.
func (l *Limit) headroom() int64 { return datum.MaxText + l.Bytes/8 - l.Padding }

// Reserve sets bytes aside until Release. It collects the garbage before it fails.
func (l *Limit) Reserve(bytes int64) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	fits := func() bool { return l.reserved.Load()+l.Heap()-l.Padding+l.sockets.Load()+bytes < l.Bytes+l.headroom() }
	if !fits() {
		l.collectLocked(bytes)
		if !fits() {
			return l.refusalLocked()
		}
	}
	l.reserved.Add(bytes)
	return nil
}

// CheckHeadroom fails if the heap is beyond even the headroom. It is for work that grows in many small allocations.
func (l *Limit) CheckHeadroom() error { return l.Reserve(0) }

// Release ends a reservation.
func (l *Limit) Release(bytes int64) {
	if l != nil {
		l.built.Add(bytes)
		l.reserved.Add(-bytes)
	}
}

// taken returns the sum of the heap, the sockets, and the reservations that the headroom does not cover.
func (l *Limit) taken() int64 {
	return max(0, l.reserved.Load()-l.headroom()) + l.Heap() - l.Padding + l.sockets.Load()
}
