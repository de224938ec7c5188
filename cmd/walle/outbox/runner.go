package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/appender"
	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/outbox/relay"
	"github.com/walle-log/walle/internal/backoff"
)

// A runner is the process: it connects, claims and relays, and does all of that again after any failure.
type runner struct {
	*options
	database, nodes *pgx.ConnConfig
	log             *slog.Logger
	metrics         metrics

	claimant appender.Claimant
	failures int // since the relay last worked or stood by
}

const (
	maxFailures = 5 // in a row, after which --drain and --accept give up
	warnEvery   = 10 * time.Second

	// Beside an old snapshot, a poll of an empty table reads all its dead rows. So the pause grows with the time that
	// a poll takes.
	pausePerPoll = 4
	maxPause     = 5 * time.Second
)

func (r *runner) run(ctx context.Context) error {
	delay := backoff.Delay{Min: 50 * time.Millisecond, Max: time.Second}
	var warned time.Time
	for {
		err := r.session(ctx)
		r.metrics.relaying.Store(false)
		r.failures++
		switch {
		case err == nil, ctx.Err() != nil && r.endless():
			return nil
		case ctx.Err() != nil:
			return errors.New("interrupted")
		case isPermanent(err), !r.endless() && r.failures == maxFailures:
			return r.explain(err)
		case r.failures == 1 || time.Since(warned) > warnEvery:
			r.log.Warn("connecting again", "error", r.explain(err))
			warned = time.Now()
			delay.Reset()
		}
		r.nodes, r.database = client.Rotate(r.nodes), client.Rotate(r.database) // a server that is cut off still takes connections
		delay.Wait(ctx)
	}
}

func (r *runner) endless() bool { return !r.drain && !r.accepting }

// session relays with one connection to each side, and one claim.
func (r *runner) session(ctx context.Context) error {
	t, err := openTable(ctx, r.database, r.table, r.timeout)
	if err != nil {
		return err
	}
	defer t.close()
	r.metrics.watched.Store(new(t.shape))
	s, err := openStream(ctx, r.nodes, r.stream, r.timeout)
	if err != nil {
		return err
	}
	defer s.close()
	if err := r.ensureStream(t, s); err != nil {
		return err
	}
	claim, err := r.awaitClaim(ctx, t, s)
	if err != nil {
		return err
	}
	rel := relay.Relay{Table: t, Stream: s, Claim: claim}
	if r.accepting {
		return r.acceptStream(rel)
	}
	return r.moveRows(ctx, rel, t, s)
}

// moveRows works until a failure or a signal, or with --drain until the table is empty.
func (r *runner) moveRows(ctx context.Context, rel relay.Relay, t *table, s *stream) error {
	state, err := rel.Resume() // a stored batch has its own columns, so the table's are checked later
	if err != nil {
		return err
	}
	if err := t.match(s); err != nil {
		return err
	}
	r.log.Info("relaying", "table", t.name, "stream", r.stream, "term", state.Term, "last_entry_id", state.End.Entry)
	for ctx.Err() == nil {
		var moved bool
		if state, moved, err = rel.Move(state); err != nil {
			return err
		}
		if err := s.failure(); err != nil {
			return err
		}
		r.failures = 0
		r.metrics.relaying.Store(true)
		switch {
		case !moved && r.drain:
			return nil
		case !moved:
			backoff.Sleep(ctx, max(r.poll, min(pausePerPoll*t.peekTime, maxPause)))
		case !t.hasMore && !r.drain:
			backoff.Sleep(ctx, r.poll)
		}
	}
	_, err = rel.Forget(state)
	return errors.Join(ctx.Err(), err)
}

// ensureStream creates a missing stream, unless the table has had one: an empty stream would only be in the way of a
// restore. Before the table is paired with a stream, it also checks that they fit.
func (r *runner) ensureStream(t *table, s *stream) error {
	state, _, err := t.Load()
	if err != nil {
		return err
	}
	pairing := state.Stream == "" || r.accepting
	err = s.describe()
	missing := client.Code(err) == codeNoRelation
	switch {
	case missing && !pairing:
		return errStreamGone(t.name, r.stream, state)
	case missing && !r.create:
		return &problem{text: fmt.Sprintf("stream %q does not exist", r.stream), hint: "Give --create to make it from the table's columns."}
	case missing:
		err = s.create(t.shape, r.key)
	}
	if err == nil && pairing {
		_, err = matchColumns(t.shape, r.stream, s.columns)
	}
	return err
}

// writerLabel matches the name under which a relay claims. It has the table, and the id of that table's state.
var writerLabel = regexp.MustCompile(`(?s) \(outbox (.*) ([0-9a-f]{8})\)$`)

// awaitClaim stands by until the stream is free.
func (r *runner) awaitClaim(ctx context.Context, t *table, s *stream) (relay.Claim, error) {
	r.claimant.Name = fmt.Sprintf("%s (outbox %s %s)", r.name, t.name, t.stateID)
	r.claimant.Lease, r.claimant.Renews = r.lease, true
	for round := 0; ; round++ {
		// Only NOWAIT tells that the node has no majority, so it takes turns with WAIT.
		claim, err := s.claim(ctx, &r.claimant, round%2 == 1)
		if client.Code(err) != codeHeld {
			return claim, err
		}
		writer, err := s.writer()
		if err != nil {
			return relay.Claim{}, err
		}
		switch other := writerLabel.FindStringSubmatch(writer); {
		case other != nil && other[2] != t.stateID:
			return relay.Claim{}, errTwoTables(t.name, r.stream, writer)
		case r.accepting && round > 0:
			return relay.Claim{}, &problem{text: fmt.Sprintf("stream %q is claimed by %q", r.stream, writer), hint: "Stop that writer first."}
		case round == 0:
			r.log.Info("standing by", "stream", r.stream, "writer", writer)
		}
		if err := t.ping(); err != nil { // a standby without PostgreSQL leaves the line
			return relay.Claim{}, err
		}
		r.failures = 0
	}
}

func (r *runner) acceptStream(rel relay.Relay) error {
	if tail := rel.Claim.Tail.Entry; tail != r.accept {
		return &problem{
			text: fmt.Sprintf("stream %q ends with entry %d, not with %d", r.stream, tail, r.accept),
			hint: "Run the command without --accept to see whether anything is missing.",
		}
	}
	state, err := rel.Accept()
	if err == nil {
		_, err = rel.Forget(state)
	}
	if err == nil {
		r.log.Info("accepted; start the relays without --accept", "stream", r.stream, "last_entry_id", state.End.Entry)
	}
	return err
}
