package memory

import "time"

// standstill is how long the queue for large entries must not have moved before stuck readers are ended for it. It ends
// shortly before patience, after which the waiting statements would fail in their place.
const standstill = patience - 5*time.Second

// Excess returns how many of the bytes that stuck readers hold should be freed by ending them. urgent says that the node
// is beyond its limit. Excess drops spares first. Call it several times a second.
//
// A slow reader looks the same as a dead one, so readers are ended only if they are the cause of a shortage. They must
// not fill the reserve by holding over half of the account, nor overdraw the account by holding over the margin.
func (l *Limit) Excess(stuck int64) (bytes int64, urgent bool) {
	if (stuck <= l.margin() && !l.hasSpares()) || l.Fits(l.quarter()) {
		return 0, false
	}
	overdraft := l.held() - l.Bytes
	return max(0, min(stuck-l.half(), overdraft+l.quarter()), min(stuck-l.margin(), overdraft)), overdraft > 0
}

// Awaited returns how many bytes should be taken from stuck readers of large entries, because other readers are about to
// fail. It is the size of one waiting entry, and the step repeats until the queue moves.
func (l *Limit) Awaited() int64 {
	l.lender.mu.Lock()
	defer l.lender.mu.Unlock()
	for _, q := range l.lender.desks[Read].lines {
		if first := q.loans[0]; time.Since(q.moved) > standstill {
			return first.request.Load().bytes
		}
	}
	return 0
}
