package memory

import "github.com/walle-log/walle/query/datum"

// A look at the heap is not enough before a large allocation: sixty sessions would all see the same free memory. So a
// value is reserved while it is built. From then on the heap counts it, for as long as something refers to it. To keep
// the reservation until the statement ends would fail a scan that builds and drops one value for each row.

// headroom is how far the values of all sessions together may take the heap beyond the bound. So a statement can still
// build a value when sorts and caches have filled the heap. The padding comes out of it, since Go's own limit counts that.
func (l *Limit) headroom() int64 { return datum.MaxText + l.Bytes/8 - l.Padding }

// Reserve sets bytes aside until Release. It never fails because of garbage.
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

// taken is the heap, the sockets, and the reservations that the headroom does not cover.
func (l *Limit) taken() int64 {
	return max(0, l.reserved.Load()-l.headroom()) + l.Heap() - l.Padding + l.sockets.Load()
}
