package sim

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// session uses a node's catalog and engine as a session of pgfront does: it finds the
// stream that has a name, and then works with that stream.
type session struct {
	process *process
	engine  *engine.Engine
	catalog *catalog.Catalog
	attempt replication.Attempt // of the next claim; zero if its client has no token
	options engine.ClaimRequest // further settings of its claims
	claims  map[replication.StreamID]*engine.Claim
	named   map[*engine.Claim]uint64 // the period of the lease in which the stream had its name
	shared  *sharedSession           // nil before the first append to a shared stream
}

func newSession(p *process) *session {
	e, c := p.parts()
	return &session{process: p, engine: e, catalog: c, claims: make(map[replication.StreamID]*engine.Claim), named: make(map[*engine.Claim]uint64)}
}

// lookupTimeout limits the look-up of a name.
const lookupTimeout = 5 * time.Second

// stream finds a stream by its name, with one of the catalog's methods for that.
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

// told returns err as a client sees it. If a member has no replica, the stream may still
// exist: the member may be starting, or may not have heard of the stream yet.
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

func notClaimed(d state.Desc) error {
	return &engine.Error{Op: "append", Stream: d.ID, Name: d.Name, Kind: engine.KindNotClaimed}
}

// claim is CLAIM STREAM.
func (s *session) claim(ctx context.Context, name string, mode engine.Mode) (*engine.Claim, state.Desc, error) {
	c, d, err := s.catalog.Statements.Claim(ctx, state.Ref{Name: name}, mode, func(ctx context.Context, d state.Desc, elected func()) (*engine.Claim, error) {
		if err := s.releaseOld(ctx, d.ID); err != nil {
			return nil, err
		}
		req := s.options
		req.Stream, req.Config, req.Mode, req.Lease = d.ID, d.Config, mode, cmp.Or(req.Lease, d.Lease)
		req.Writer, req.Attempt, req.Elected = s.process.String(), s.attempt, elected
		return s.engine.Claim(ctx, req)
	})
	if err == nil {
		s.claims[d.ID] = c
	}
	return c, d, err
}

// releaseOld ends the session's earlier claim of a stream. An attempt leaves its lease to the next one.
func (s *session) releaseOld(ctx context.Context, id replication.StreamID) error {
	old := s.claims[id]
	delete(s.claims, id)
	if old == nil || old.Err() != nil {
		return nil
	}
	if !s.attempt.IsZero() {
		old.Drop()
		return nil
	}
	return old.Release(ctx)
}

// claimed returns the session's claim of the stream that has a name now.
func (s *session) claimed(ctx context.Context, name string) (*engine.Claim, state.Desc, error) {
	d, err := s.stream(ctx, name, s.catalog.Stream)
	if err != nil {
		return nil, d, err
	}
	c := s.claims[d.ID]
	if c == nil {
		return nil, d, notClaimed(d)
	}
	if err := c.Err(); err != nil {
		delete(s.claims, d.ID)
		return nil, d, err
	}
	return c, d, s.stillNamed(ctx, c, d)
}

// stillNamed checks that the name still belongs to the claimed stream if the claim's lease
// has expired: then a change of the name does not wait for this node any more.
func (s *session) stillNamed(ctx context.Context, c *engine.Claim, d state.Desc) error {
	period, valid := c.Period()
	if valid && period == s.named[c] {
		return nil
	}
	now, ok, err := s.catalog.Names.Stream(ctx, d.Name)
	switch {
	case err != nil:
		return err
	case !ok:
		return noStream("append", d.Name)
	case now.ID != d.ID:
		return notClaimed(now)
	}
	if valid {
		s.named[c] = period
	}
	return nil
}

// renew is RENEW STREAM.
func (s *session) renew(ctx context.Context, name string) (*engine.Claim, state.Desc, error) {
	c, d, err := s.claimed(ctx, name)
	if err != nil {
		return nil, d, err
	}
	return c, d, c.Renew(ctx)
}

// insert is INSERT. It passes the outcome to done.
func (s *session) insert(ctx context.Context, name string, payloads [][]byte, done func(engine.AppendResult)) (state.Desc, error) {
	c, d, err := s.claimed(ctx, name)
	if err != nil {
		return d, err
	}
	return d, c.Append(ctx, engine.AppendRequest{Payloads: rowsOf(d.Schema, payloads)}, done)
}

// release is RELEASE STREAM.
func (s *session) release(ctx context.Context, name string) (state.Desc, error) {
	c, d, err := s.claimed(ctx, name)
	if err != nil {
		return d, err
	}
	delete(s.claims, d.ID)
	if err := c.Release(ctx); err != nil {
		c.Drop()
		return d, err
	}
	return d, nil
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

// leave ends the session. It releases the claims if the client has ended it cleanly;
// otherwise their leases expire.
func (s *session) leave(ctx context.Context, inOrder bool) {
	for _, id := range slices.Sorted(maps.Keys(s.claims)) {
		if c := s.claims[id]; !inOrder || c.Release(ctx) != nil {
			c.Drop()
		}
	}
}
