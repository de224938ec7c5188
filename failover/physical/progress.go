package physical

import (
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/failover/wal"
)

// Progress is what a feed knows about its standby, which may admit no sessions. It is safe for concurrent use.
type Progress struct {
	replayed       atomic.Uint64
	opened, closed atomic.Int64

	mu   sync.Mutex // guards sent
	sent map[wal.Timeline]wal.Position
}

// Replayed returns the last position that the standby has reported. It reports at least whenever it runs out of WAL.
func (p *Progress) Replayed() wal.Position { return wal.Position(p.replayed.Load()) }

// Connections returns how many connections the standby has opened, and how many of them have ended. The standby opens
// its first connection when it has replayed its own files, and hangs up whenever it finds a record invalid.
func (p *Progress) Connections() (opened, closed int64) {
	closed = p.closed.Load()
	return p.opened.Load(), closed
}

// Sent returns how far the standby has been sent the WAL of a timeline.
func (p *Progress) Sent(t wal.Timeline) wal.Position {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent[t]
}

func (p *Progress) addSent(t wal.Timeline, end wal.Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sent == nil {
		p.sent = map[wal.Timeline]wal.Position{}
	}
	p.sent[t] = max(p.sent[t], end)
}
