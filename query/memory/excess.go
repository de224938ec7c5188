package memory

import "time"

// standstill is how long the queue for large entries must be stalled before the node ends stuck readers to free it. It
// is a little shorter than the constant patience, which is the time after which the waiting statements would fail.
const standstill = patience - 5*time.Second

// Excess returns how many bytes the node should free by ending stuck readers, which are sessions whose clients have
// stopped reading. The parameter stuck is the memory that those sessions hold. The result urgent says that the node is
// beyond its limit. Excess drops spares first. Call it several times a second.
//
// A slow reader looks the same as a dead one, so readers are ended only if they cause a shortage. They do so in two
// cases (levels.go has the thresholds). Either they hold over half of the limit, and the node has used more than three
// quarters of it. Or they hold more than the margin, and the node is beyond its limit.
func (l *Limit) Excess(stuck int64) (bytes int64, urgent bool) {
	if (stuck <= l.margin() && !l.hasSpares()) || l.Fits(l.quarter()) {
		return 0, false
	}
	overdraft := l.held() - l.Bytes
	return max(0, min(stuck-l.half(), overdraft+l.quarter()), min(stuck-l.margin(), overdraft)), overdraft > 0
}

// Awaited returns how many bytes the node should take from stuck readers of large entries, because other readers have
// waited so long that they are about to fail. The result is the size of one waiting entry. Repeat the call until the
// queue moves.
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
