package dispatch

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// lobby is where the workers of one node wait for the entries of one consumer. Each ring (the dispatcher's notification
// that entries are ready) wakes the worker that has waited longest, which then asks the dispatcher. If that worker
// leaves entries in the queue, it wakes two more workers.
//
// In addition, one worker polls at least four times per lease. Polling keeps the dispatcher's claim alive, and detects
// a dispatcher whose node hangs.
type lobby struct {
	rings   chan struct{} // buffers the rings that arrive while no worker is waiting
	polls   *time.Ticker
	workers int // guarded by lobbies.mu
}

func (l *lobby) ring() {
	select {
	case l.rings <- struct{}{}:
	default:
	}
}

// wait reports whether the worker should ask again. It returns false when the given deadline passes, or when ctx ends.
func (l *lobby) wait(ctx context.Context, until time.Time) bool {
	over := time.NewTimer(min(time.Until(until), workerSilence/2)) // so that the roster keeps the worker
	defer over.Stop()
	select {
	case <-l.rings:
		return true
	case <-l.polls.C:
		return true
	case <-over.C:
		return time.Now().Before(until)
	case <-ctx.Done():
	}
	return false
}

// lobbies has a lobby for each consumer with a Receive under way on this node.
type lobbies struct {
	mu    sync.Mutex
	byLog map[replication.StreamID]*lobby
}

func (ls *lobbies) enter(log state.Desc) *lobby {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.byLog == nil {
		ls.byLog = make(map[replication.StreamID]*lobby)
	}
	l := ls.byLog[log.ID]
	if l == nil {
		l = &lobby{rings: make(chan struct{}, 2), polls: time.NewTicker(min(log.ClaimLease()/4, time.Second))}
		ls.byLog[log.ID] = l
	}
	l.workers++
	return l
}

func (ls *lobbies) leave(log replication.StreamID) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byLog[log]
	l.workers--
	if l.workers == 0 {
		l.polls.Stop()
		delete(ls.byLog, log)
	}
}
