package client

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A partition fetches new entries with one walle.read() on a borrowed connection, and applies them after it has
// returned the connection. So a State that is slow to apply them holds up no other partition. Fetching is only a
// shortcut: whatever is unusual, such as a long backlog, a trim or another stream under the name, is left to
// [Replica.replay].
//
// Rejected: one tail() over all streams. Each new leader, each slow State and each error would restart that statement
// for all partitions.

const (
	maxFetchEntries = 8192
	maxFetchBytes   = 4 << 20

	// The partitions of an instance take turns to fetch, fetchSpacing apart. So if many are busy, each fetches
	// more entries at a time, and the followers' fetches take little capacity from the appends. No partition waits
	// longer than maxFetchDelay.
	fetchSpacing  = 10 * time.Millisecond
	maxFetchDelay = time.Second
)

// fetchTurns hands out the times of the fetches for which no caller waits.
type fetchTurns struct {
	mu   sync.Mutex
	next time.Duration // by now()
}

func (t *fetchTurns) take() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := min(max(t.next, now()), now()+maxFetchDelay)
	t.next = at + fetchSpacing
	return at
}

var errUnusual = errors.New("the entries cannot be fetched")

// applyKnown applies the entries that are known to be in the log.
func (p *partition) applyKnown() error {
	m := p.machine
	recoveries, tail := p.recoveries.Load(), m.tail.Load()
	compared := recoveries == p.compared.Load()
	if compared && m.reached.Load() >= tail {
		return nil
	}
	if err := p.catchUp(p.ctx, tail); err != nil {
		return err
	}
	m.tail.CompareAndSwap(tail, m.reached.Load()) // a recovery may have lost entries that were announced
	p.compared.Store(recoveries)
	m.progress.notify()
	return nil
}

// catchUp applies entries until the state has reached at least the entry whose id is the parameter until, or the end
// of the log.
func (p *partition) catchUp(ctx context.Context, until int64) error {
	entries, err := p.fetch(ctx, p.machine.position(), until)
	defer p.timeApply()() // start timing after the fetch, whose duration depends on the cluster and not on the state
	for i := 0; i < len(entries) && err == nil && ctx.Err() == nil; i++ {
		_, err = p.machine.consume(entries[i].Position, entries[i].Time, entries[i].Data)
	}
	if err == nil {
		return context.Cause(ctx)
	}
	if isStateError(err) || errors.Is(err, ErrCorrupt) {
		return err
	}
	switch {
	case p.compared.Load() < 0:
		defer p.group.firstReplays.enter(ctx)()
	case !p.isAwaited():
		defer p.group.replays.enter(ctx)()
	}
	return p.replay(ctx, present)
}

// timeApply starts to time the application of fetched entries. The state counts as slow if that takes longer than
// slowApply, and the state falls behind meanwhile.
func (p *partition) timeApply() (done func()) {
	due := now() + slowApply
	p.slowFrom.CompareAndSwap(0, int64(due))
	return func() {
		if now() < due || p.machine.lag() == 0 {
			p.slowFrom.Store(0)
		}
	}
}

// isAwaited reports whether the partition's commands may be waiting for this instance to catch up.
func (p *partition) isAwaited() bool {
	return p.mayCampaign() || p.observed.Load().Name == p.group.presence.self
}

// fetch returns the entries that follow the given position, up to the entry whose id is the parameter until.
func (p *partition) fetch(ctx context.Context, at Position, until int64) (entries []Entry, err error) {
	switch {
	case until == 0 && at == Position{Stream: p.machine.fingerprint}:
		return nil, nil
	case at.Entry+1 < p.first.Load(), until-at.Entry > maxFetchEntries:
		return nil, errUnusual
	}
	req := pageRequest{cursor: cursor{at: at}, maxBytes: forever, until: until, data: withoutParts}
	err = p.client.askInTurn(ctx, p.stream, func(conn *conn) error {
		size := 0
		entries = nil
		return p.stream.read(conn, req, schema{}, func(e Entry) error {
			e.Stream = at.Stream
			entries, size = append(entries, e), size+len(e.Data)
			if size > maxFetchBytes {
				return errUnusual
			}
			return nil
		})
	})
	if err == nil && at.Entry+int64(len(entries)) != until {
		return nil, errUnusual
	}
	return entries, err
}
