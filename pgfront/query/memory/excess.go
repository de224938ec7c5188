package memory

import "time"

// longWait is how long a loan waits before stuck readers have to make room for it.
const longWait = time.Second

// Excess returns how many of the bytes that stuck readers hold should be freed by ending them. It drops spares first.
// Call it several times a second.
//
// Ending a few readers would not help a node that sorts have filled. So they may keep an eighth of the memory.
func (l *Limit) Excess(stuck int64) int64 {
	tolerated := l.Bytes / 8
	if (stuck <= tolerated && !l.hasSpares()) || l.Fits(l.quarter()) {
		return 0
	}
	return max(0, min(stuck-tolerated, l.taken()+l.quarter()-l.Bytes))
}

// Awaited returns how many bytes of loans should be taken from stuck readers, because large messages or entries have been waiting.
func (l *Limit) Awaited() int64 {
	l.lender.mu.Lock()
	defer l.lender.mu.Unlock()
	if l.lender.longestWaitLocked(Message, Read, Serve) > longWait {
		return l.Bytes / 2
	}
	return 0
}
