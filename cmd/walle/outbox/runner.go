package outbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/outbox/relay"
	"github.com/walle-log/walle/internal/backoff"
)

// A runner is the main loop of the command. It connects, claims and relays, and starts again after any failure.
type runner struct {
	*options
	database, nodes *pgx.ConnConfig
	log             *slog.Logger
	out             io.Writer // for the report of a dry run
	metrics         metrics

	claimant appender.Claimant
	failures int // the failures since the relay last worked or stood by
}

const (
	maxFailures = 5 // consecutive failures after which --drain, --accept and --dry-run give up
	warnEvery   = 10 * time.Second

	// While an old snapshot is open, a poll of an empty table reads all its dead rows, and can be slow. To limit the
	// load, the pause between polls is pausePerPoll times the duration of a poll, up to maxPause.
	pausePerPoll = 4
	maxPause     = 5 * time.Second
)

func (r *runner) run(ctx context.Context) error {
	delay := backoff.Delay{Min: 50 * time.Millisecond, Max: time.Second}
	var warned time.Time
	for {
		err := r.session(ctx)
		r.metrics.relaying.Store(false)
		// The relay has yielded if it gave up waiting for a lock that a transaction in PostgreSQL holds. Even with
		// --drain, the relay then waits for that transaction to end.
		yielded := client.Code(err) == codeHeld
		if !yielded {
			r.failures++
		}
		switch {
		case err == nil, ctx.Err() != nil && r.endless():
			return nil
		case ctx.Err() != nil:
			return errors.New("interrupted")
		case client.Code(err) == codeDenied:
			return r.explain(r.diagnose(ctx, err))
		case isPermanent(err), !r.endless() && r.failures == maxFailures:
			return r.explain(err)
		case (r.failures == 1 && !yielded) || time.Since(warned) > warnEvery:
			r.log.Warn("connecting again", "error", r.explain(err))
			warned = time.Now()
			delay.Reset()
		}
		r.nodes, r.database = client.Rotate(r.nodes), client.Rotate(r.database) // a server that is cut off still takes connections
		delay.Wait(ctx)
	}
}

func (r *runner) endless() bool { return !r.drain && !r.accepting && !r.dryRun }

// session works with one connection to each side.
func (r *runner) session(ctx context.Context) error {
	t, err := openTable(ctx, r.database, r.table, r.timeout)
	if err != nil {
		return err
	}
	defer t.close()
	if !r.dryRun {
		if err := r.prepare(t); err != nil {
			return err
		}
	}
	s, err := openStream(ctx, r.nodes, r.stream, r.timeout)
	if err != nil {
		return err
	}
	defer s.close()
	if r.dryRun {
		return dryRun{r.options, t, s, r.out}.run(ctx)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() { cancel(watchPrimary(ctx, r.database, t.server, r.timeout, r.log)) })
	err = r.claimAndRelay(ctx, t, s)
	if err != nil && errors.Is(context.Cause(ctx), errFormerPrimary) {
		return at("PostgreSQL", errFormerPrimary)
	}
	return err
}

// prepare checks that the table may be relayed, and creates its state table.
func (r *runner) prepare(t *table) error {
	if err := r.admit(t); err != nil {
		return err
	}
	r.moveExisting = true // rows may arrive before a later session has paired the table
	if err := t.ensureState(); err != nil {
		return err
	}
	if roles, err := t.shareState(); err != nil { // this failure is no reason to stop relaying
		r.log.Warn("could not grant SELECT on the state table, which pg_dump needs", "table", t.state, "error", err)
	} else if roles != "" {
		r.log.Info("granted SELECT on the state table, for pg_dump", "table", t.state, "roles", roles)
	}
	r.metrics.watched.Store(&source{t.shape, r.database})
	return nil
}

// diagnose finds the reason for a denial, since PostgreSQL's own error has no hint.
func (r *runner) diagnose(ctx context.Context, denial error) error {
	t, err := openTable(ctx, r.database, r.table, r.timeout)
	if err == nil {
		t.close()
	}
	if errors.As(err, new(*problem)) {
		return err
	}
	return denial
}

// claimAndRelay claims the stream, and relays rows for as long as the claim lasts.
func (r *runner) claimAndRelay(ctx context.Context, t *table, s *stream) error {
	if err := r.ensureStream(t, s); err != nil {
		return err
	}
	claim, err := r.awaitClaim(ctx, t, s)
	if err != nil {
		return err
	}
	rel := relay.Relay{Table: t, Stream: checkedStream{s, t}, Claim: claim}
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
	sentID := t.sendsID
	if err := t.match(s); err != nil {
		return err
	}
	if t.sendsID != sentID { // save it now: the stream's id column may be renamed before the first batch
		if err := t.saveSendsID(state); err != nil {
			return err
		}
	}
	r.log.Info("relaying", "table", t.name, "stream", r.stream, "term", state.Term, "last_entry_id", state.End.Entry)
	if len(t.omitted) > 0 {
		r.log.Warn("the table lacks columns of the stream, which get their default or null", "columns", namesOf(t.omitted))
	}
	if !t.always {
		r.log.Info("clients can choose ids, and order is promised only for generated ids", "column", t.id)
	}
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

// writerLabel matches the name under which a relay claims. The name contains the table, and the id of that table's
// state.
var writerLabel = regexp.MustCompile(`(?s) \(outbox (.*) ([0-9a-f]{8})\)$`)

// awaitClaim stands by until the stream is free.
func (r *runner) awaitClaim(ctx context.Context, t *table, s *stream) (relay.Claim, error) {
	r.claimant.Name = fmt.Sprintf("%s (outbox %s %s)", r.name, t.name, t.stateID)
	r.claimant.Lease, r.claimant.Renews = r.lease, true
	for round := 0; ; round++ {
		// Alternate between NOWAIT and WAIT, because only NOWAIT reports that the node has no majority.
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
		if err := t.ping(); err != nil { // a standby that has lost PostgreSQL must stop waiting for the claim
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
