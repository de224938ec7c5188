package sim

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/replication"
)

// session uses a node's catalog and engine as a session of pgfront does: it finds the
// stream that has a name, and then works with that stream.
type session struct {
	process *process
	engine  *engine.Engine
	catalog *catalog.Catalog
	options claiming.Options // the options for its next claim; a Lease of 0 means the stream's lease
	claims  *claiming.Set[*claiming.Claim]
	shared  *sharedSession // nil before the first append to a shared stream
}

func newSession(p *process) *session {
	e, c := p.parts()
	return &session{process: p, engine: e, catalog: c, claims: claiming.NewSet[*claiming.Claim](c, e, lenient{})}
}

// lenient is the claiming.Session of a client that sets no limits, ignores warnings, and waits for its appends itself.
type lenient struct{}

func (lenient) AwaitAppends(context.Context) error { return nil }
func (lenient) WarnDetached(*claiming.Claim)       {}

func (lenient) AwaitMajority(ctx context.Context, _ *claiming.Claim, ask func(context.Context) error) error {
	return ask(ctx)
}

// lookupTimeout limits the look-up of a name.
const lookupTimeout = 5 * time.Second

// stream finds a stream by its name. The parameter find is the catalog's look-up method to use.
func (s *session) stream(ctx context.Context, name string, find func(context.Context, string) (state.Desc, bool, error)) (state.Desc, error) {
	ctx, cancel := s.engine.Patience.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	d, ok, err := find(ctx, name)
	if err == nil && !ok {
		err = noStream("look up", name)
	}
	return d, err
}

func noStream(op, name string) error {
	return &engine.Error{Op: op, Name: name, Kind: engine.KindNoStream}
}

// told returns err as a client would see it. An error that says "no such stream" becomes "no quorum" if the catalog
// still has the stream. The member that reported it may be starting, or may not have heard of the stream yet.
func (s *session) told(err error) error {
	var e *engine.Error
	if !errors.As(err, &e) || e.Kind != engine.KindNoStream {
		return err
	}
	if _, ok := s.catalog.Snapshot().StreamByID(e.Stream); !ok {
		return err
	}
	doubt := *e
	doubt.Kind = engine.KindNoQuorum
	return &doubt
}

// claim is CLAIM STREAM.
func (s *session) claim(ctx context.Context, name string, mode engine.Mode) (*engine.Claim, state.Desc, error) {
	won, d, err := s.win(ctx, state.Ref{Name: name}, mode)
	if err == nil {
		s.claims.Add(new(claiming.Claim), won, d, s.options)
	}
	return won, d, err
}

func (s *session) consumers() consumer.Service {
	return consumer.Service{Catalog: s.catalog, Engine: s.engine, TrimEvery: ackTrimEvery}
}

// claimConsumer is CLAIM CONSUMER.
func (s *session) claimConsumer(ctx context.Context, name string, mode engine.Mode) (*consumer.Reader, error) {
	won, d, err := s.win(ctx, state.Ref{Name: name, Consumer: true}, mode)
	if err != nil {
		return nil, err
	}
	reader, err := s.consumers().Resume(ctx, won, d)
	if err == nil {
		s.claims.Add(new(claiming.Claim), won, d, s.options)
	}
	return reader, err
}

func (s *session) win(ctx context.Context, name state.Ref, mode engine.Mode) (*engine.Claim, state.Desc, error) {
	return s.catalog.Statements.Claim(ctx, name, mode, func(ctx context.Context, d state.Desc, elected func()) (*engine.Claim, error) {
		req := claiming.Request{Options: s.options, Mode: mode, Elected: elected}
		req.Listing = &replication.Listing{MayBeFirst: s.catalog.Snapshot().ClusterVersion() >= state.Version14}
		req.Lease, req.Writer = cmp.Or(req.Lease, d.ClaimLease()), s.process.String()
		// Force is safe here, because no connection pool shares the session.
		if err := s.claims.MakeWay(ctx, d, engine.Force, req.Attempt); err != nil {
			return nil, err
		}
		won, _, err := s.claims.Ask(ctx, d, req)
		return won, err
	})
}

// claimed returns the session's claim of the stream that has a name now.
func (s *session) claimed(ctx context.Context, name string) (*claiming.Claim, state.Desc, error) {
	s.claims.Prune()
	d, err := s.stream(ctx, name, s.catalog.Stream)
	if err != nil {
		return nil, d, err
	}
	c, err := s.claims.Find(ctx, d)
	return c, d, err
}

// noted reports the outcome of a statement to the claim that it used, and returns the error for the client.
func noted(c *claiming.Claim, err error) error {
	if err == nil {
		c.NoteSuccess()
	}
	return c.Note(err)
}

// renew is RENEW STREAM.
func (s *session) renew(ctx context.Context, name string) (*engine.Claim, state.Desc, error) {
	c, d, err := s.claimed(ctx, name)
	if err != nil {
		return nil, d, err
	}
	return c.Claim, d, noted(c, c.Renew(ctx, nil))
}

// insert simulates INSERT. It passes the outcome to the callback.
func (s *session) insert(ctx context.Context, name string, payloads [][]byte, done func(engine.AppendResult)) (state.Desc, error) {
	c, d, err := s.claimed(ctx, name)
	if err != nil {
		return d, err
	}
	return d, c.Note(c.Append(ctx, engine.AppendRequest{Payloads: rowsOf(d.Schema, payloads)}, func(r engine.AppendResult) {
		r.Err = noted(c, r.Err)
		done(r)
	}))
}

// release is RELEASE STREAM.
func (s *session) release(ctx context.Context, name string) (state.Desc, error) {
	d, err := s.stream(ctx, name, s.catalog.Stream)
	if err != nil {
		return d, err
	}
	return d, s.claims.Release(ctx, d)
}

// read is SELECT.
func (s *session) read(ctx context.Context, name string, linearizable bool) ([]entry, state.Desc, error) {
	d, err := s.stream(ctx, name, s.catalog.Stream)
	if err != nil {
		return nil, d, err
	}
	for began := time.Now(); ; {
		var entries []entry
		_, err := s.catalog.AwaitRecovered(ctx, d)
		if err == nil && linearizable {
			_, err = s.engine.ReadPoint(ctx, d.ID, d.Config)
		}
		if err == nil {
			entries, err = s.scan(ctx, d)
		}
		if !linearizable && engine.KindOf(err) != engine.KindNoStream {
			return entries, d, err
		}
		find := s.catalog.Names.Stream
		if engine.KindOf(err) == engine.KindNoStream {
			find = s.catalog.Fresh
		}
		now, unsure := s.stream(ctx, name, find) // this node's names may be outdated
		if unsure != nil {
			return nil, d, unsure
		}
		same := now.ID == d.ID && now.Named == d.Named
		if same && (engine.KindOf(err) != engine.KindNoStream || time.Since(began) > 2*time.Second) {
			return entries, now, s.told(err)
		}
		d = now
	}
}

func (s *session) scan(ctx context.Context, d state.Desc) (entries []entry, err error) {
	scan, err := s.engine.Read(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config})
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	for scan.Next(ctx) {
		entries = append(entries, entry{scan.Entry().ID, parsePayload(scan.Entry().Data)})
		s.process.host.world.ledger.told(d.ID, scan.Entry().ID, scan.Entry().Term)
	}
	return entries, scan.Err()
}

// trim is TRIM STREAM.
func (s *session) trim(ctx context.Context, name string, first replication.EntryID) (state.Desc, error) {
	d, _, err := s.trimKeeping(ctx, name, first)
	return d, err
}

// trimKeeping is trim, and also returns the first entry that is kept.
func (s *session) trimKeeping(ctx context.Context, name string, first replication.EntryID) (state.Desc, replication.EntryID, error) {
	d, err := s.stream(ctx, name, s.catalog.Fresh) // a trim cannot be undone
	if err == nil {
		d, err = s.catalog.AwaitRecovered(ctx, d)
	}
	if err != nil {
		return d, 0, err
	}
	w := s.process.host.world
	w.ledger.askTrim(d.ID, first, w.now())
	defer w.ledger.askTrim(d.ID, first, w.now())
	if w.weights.damaged {
		if first, err = s.byTime(ctx, d, first); err != nil {
			return d, 0, err
		}
	}
	kept, err := s.engine.Trim(ctx, engine.TrimRequest{Stream: d.ID, Config: d.Config, First: first})
	return d, min(kept, first), err
}
