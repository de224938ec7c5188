package client

import (
	"context"
	"errors"
	"slices"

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

	// fetchEntries returns the entries $2 to $4. The state has those up to $3, so their data is left out.
	fetchEntries = "SELECT entry_id, term, CASE WHEN entry_id > $3::bigint THEN data END " +
		"FROM tail($1, $2) WHERE entry_id <= $4::bigint"
	// readWhatNodeKnows spares the rest of a request the round trips of linearizable reads.
	readWhatNodeKnows = "SELECT set_config('read_consistency', 'default', true)"
)

var errUnusual = errors.New("the entries cannot be fetched")

// applyKnown applies the entries that are known to be in the log.
func (p *partition) applyKnown() error {
	m := p.machine
	recoveries, tail := p.recoveries.Load(), m.tail.Load()
	compared := recoveries == p.compared.Load()
	if compared && m.reached.Load() >= tail {
		return nil
	}
	if err := p.apply(p.ctx, tail, !compared); err != nil {
		return err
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
	for i := 0; i < len(entries) && err == nil && ctx.Err() == nil; i++ {
		_, err = p.machine.consume(entries[i].Position, entries[i].Data)
	}
	if err == nil {
		return context.Cause(ctx)
	}
	if isStateError(err) || errors.Is(err, ErrCorrupt) {
		return err
	}
	defer p.group.replays.enter(ctx)()
	return p.replay(ctx, present)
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
	var found identity
	defer p.client.queries.enter(ctx)()
	err = p.client.borrow(ctx, func(conn *conn) (err error) {
		if !linearizable {
			conn.sendPrepared(readWhatNodeKnows)
		}
		conn.sendPrepared(fetchEntries, p.stream.sql(), from, at.Entry, until)
		conn.sendPrepared(identifyStream, p.stream) // afterwards, so that the name has meant this stream during the read
		conn.wire.SendSync(&pgproto3.Sync{})
		entries, found, err = receiveFetched(conn, at.Stream)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case found.fingerprint() != at.Stream, int64(len(entries)) != until-from+1:
		return nil, errUnusual
	case at.Entry == 0:
		return entries, nil
	case entries[0].Position != at:
		return nil, errUnusual
	}
	return entries[1:], nil
}

func receiveFetched(conn *conn, fingerprint int64) (entries []Entry, found identity, err error) {
	size := 0
	for err = conn.flush(); err == nil; {
		var msg pgproto3.BackendMessage
		msg, err = conn.receive()
		switch msg := msg.(type) {
		case *pgproto3.DataRow:
			switch v := msg.Values; len(v) {
			case 2:
				found = identity{bigint(v[0]), bigint(v[1])}
			case 3:
				at := Position{fingerprint, bigint(v[0]), bigint(v[1])}
				entries, size = append(entries, Entry{Position: at, Data: slices.Clone(v[2])}), size+len(v[2])
			}
			if size > maxFetchBytes {
				err = errUnusual
			}
		case *pgproto3.ParameterStatus:
			if msg.Name == "walle.heartbeat" { // the node waits for entries that another one has announced
				err = errUnusual
			}
		case *pgproto3.ReadyForQuery:
			return entries, found, nil
		}
	}
	return nil, identity{}, err
}
