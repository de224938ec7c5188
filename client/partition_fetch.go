package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// A partition fetches new entries with one request on a borrowed connection, and applies them after it has given that
// back. So a slow state holds up no other. Fetching is only a shortcut: whatever is unusual, such as a long backlog, a
// trim or another stream under the name, is left to [Replica.replay].
//
// Rejected: one tail() over all streams. Each new leader, each slow state and each error would restart it for all.

const (
	maxFetchEntries = 8192
	maxFetchBytes   = 4 << 20

	// fetchEntries returns the entries $1 to $3. The state has those up to $2, so their data is left out.
	fetchEntries = "SELECT entry_id, term, CASE WHEN entry_id > $2::bigint THEN " + withoutParts + " END FROM %s " +
		"WHERE entry_id BETWEEN $1::bigint AND $3::bigint"
	// setConsistency holds for the rest of a request.
	setConsistency = "SELECT set_config('read_consistency', $1, true)"

	// The partitions of an instance take turns, fetchSpacing apart. So if many are busy, each fetches more entries at a
	// time, and following takes little from the appends. None waits longer than maxFetchDelay.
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
	began := now()
	p.slowFrom.CompareAndSwap(0, int64(began+slowApply))
	if err := p.apply(p.ctx, tail, !compared && m.position().Entry > 0); err != nil {
		return err
	}
	if now() < began+slowApply || m.lag() == 0 {
		p.slowFrom.Store(0)
	}
	m.tail.CompareAndSwap(tail, m.reached.Load()) // a recovery may have lost entries that were announced
	p.compared.Store(recoveries)
	m.progress.notify()
	return nil
}

func (p *partition) catchUp(ctx context.Context, tail int64) error { return p.apply(ctx, tail, true) }

// apply brings the state at least to the entry until, or to the end of the log.
func (p *partition) apply(ctx context.Context, until int64, linearizable bool) error {
	entries, err := p.fetch(ctx, p.machine.position(), until, linearizable)
	if err == errUnusual && !linearizable { // the node may be behind the one that has announced the entries
		return p.apply(ctx, until, true)
	}
	for i := 0; i < len(entries) && err == nil && ctx.Err() == nil; i++ {
		_, err = p.machine.consume(entries[i].Position, entries[i].Data)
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

// isAwaited reports whether the partition's commands may be waiting for this instance to catch up.
func (p *partition) isAwaited() bool {
	return p.mayCampaign() || p.observed.Load().Name == p.group.presence.self
}

// fetch returns the entries after at, if the stream still has the entry at that position.
func (p *partition) fetch(ctx context.Context, at Position, until int64, linearizable bool) (entries []Entry, err error) {
	from := max(at.Entry, 1)
	switch {
	case at.Stream != p.machine.fingerprint, at.Entry < 0, at.Entry > until, until-at.Entry > maxFetchEntries:
		return nil, errUnusual
	case until == 0:
		return nil, nil
	case from < p.first.Load():
		return nil, errUnusual
	}
	consistency := "default"
	if linearizable {
		consistency = "linearizable"
	}
	named := 0
	err = p.client.askInTurn(ctx, p.stream, func(conn *conn) (err error) {
		// The node's own catalog shows, without a round trip, what the name has meant there before and after the read.
		identify := func() {
			conn.sendPrepared(setConsistency, "local")
			conn.sendPrepared(identifyStream, p.stream)
		}
		identify()
		conn.sendPrepared(setConsistency, consistency)
		conn.wire.SendParse(&pgproto3.Parse{Query: fmt.Sprintf(fetchEntries, p.stream.sql())})
		conn.execute("", from, at.Entry, until)
		identify()
		conn.wire.SendSync(&pgproto3.Sync{})
		entries, named, err = receiveFetched(conn, at.Stream)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case named != 2, int64(len(entries)) != until-from+1:
		return nil, errUnusual
	case at.Entry == 0:
		return entries, nil
	case entries[0].Position != at:
		return nil, errUnusual
	}
	return entries[1:], nil
}

// receiveFetched tells the rows apart by their width. It also counts how often the name has meant the right stream.
func receiveFetched(conn *conn, fingerprint int64) (entries []Entry, named int, err error) {
	size := 0
	for err = conn.flush(); err == nil; {
		var msg pgproto3.BackendMessage
		msg, err = conn.receive()
		switch msg := msg.(type) {
		case *pgproto3.DataRow:
			switch v := msg.Values; len(v) {
			case 2:
				if (identity{bigint(v[0]), bigint(v[1])}).fingerprint() == fingerprint {
					named++
				}
			case 3:
				at := Position{fingerprint, bigint(v[0]), bigint(v[1])}
				entries, size = append(entries, Entry{Position: at, Data: slices.Clone(v[2])}), size+len(v[2])
			}
			if size > maxFetchBytes {
				err = errors.New("the entries are too large to be kept in memory")
			}
		case *pgproto3.ReadyForQuery:
			return entries, named, nil
		}
	}
	return nil, 0, err
}
