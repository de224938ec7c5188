package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// Entries never change, so a snapshot of a stream is just its bounds. At REPEATABLE READ and SERIALIZABLE, a
// transaction pins them when it first reads the stream, and all its later reads use them. A pin holds no entries back:
// a read that would have to go without some fails with 40001.
//
// SERIALIZABLE also needs the transaction's reads to be current when its rows are appended. Only the writer of a stream
// can tell that, and only for its own stream. Checking another stream just before the append would not do:
//
//  1. Transaction A has read stream x and B has read y. Each finds that its stream has not grown.
//  2. A appends to y, and B to x. Neither has seen the other's rows, which no serial order allows.

// pin is a stream as a transaction has first found it.
type pin struct {
	pinKey
	engine.Bounds
	name      string
	recovered replication.ConfigNumber // after another recovery, the same ids may mean other entries
	open      bool                     // a read would have found later entries too
	seen      replication.EntryID      // if open, where that read has ended. It is below Commit after a CLAIM
	paused    int                      // how many tails have paused at the end of the stream: see pinnedTail
}

// pinKey keeps local reads apart, since they also see entries that are not committed.
type pinKey struct {
	stream replication.StreamID
	local  bool
	tail   bool // the pin fixes no read: it only notes how far the tails of a SERIALIZABLE transaction have come
}

// pins are those of one transaction. No savepoint takes them back: the client has seen the rows.
type pins struct {
	list   []*pin
	byKey  map[pinKey]*pin
	byName map[string]replication.StreamID
	skewed bool // the client was told that they may show different instants: see isolation_instant.go
}

// of returns the pin at which reads of a stream end, or nil. ps may be nil.
func (ps *pins) of(stream replication.StreamID) *pin {
	if ps == nil {
		return nil
	}
	return ps.byKey[pinKey{stream: stream}]
}

// pinsFor returns the pins for a statement that begins, or nil if it reads whatever is committed.
func (t *transaction) pinsFor(set *settings.Session) *pins {
	if level := set.Isolation(); level != settings.RepeatableRead && level != settings.Serializable || set.ReadsAside() {
		return nil // a copy that is set aside never changes
	}
	if t.pins == nil {
		t.pins = &pins{byKey: make(map[pinKey]*pin), byName: make(map[string]replication.StreamID)}
	}
	return t.pins
}

// find returns the stream that the name of planned means, and its pin, which is new unless the stream has one.
func (ps *pins) find(ctx context.Context, planned *streamRelation, tail bool) (found *streamRelation, _ *pin, err error) {
	s, p := planned.session, &pin{name: planned.desc.Name}
	var current bool
	err = planned.named(ctx, func(r *streamRelation) (err error) {
		found, p.pinKey = r, pinKey{r.desc.ID, s.settings.ReadsLocal(), tail}
		p.recovered, _ = s.server.recovered(p.stream)
		if current, err = ps.catchUp(ctx, r, p.pinKey); err != nil {
			return err
		}
		p.Bounds, err = r.bounds(ctx)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if before, ok := ps.byName[p.name]; ok && before != p.stream {
		return nil, nil, p.errChanged("was replaced by another of that name")
	}
	ps.byName[p.name] = p.stream
	if ps.byKey[p.pinKey] == nil {
		if err := ps.checkInstant(ctx, s, p, current); err != nil {
			return nil, nil, err
		}
		if err := s.tx.note(s.account, noteBytes); err != nil {
			return nil, nil, err
		}
		ps.list, ps.byKey[p.pinKey] = append(ps.list, p), p
	}
	return found, ps.byKey[p.pinKey], nil
}

// advance moves the pins of a stream up to the tail that a CLAIM returns, since its client goes on to read up to there.
// ps may be nil.
func (ps *pins) advance(stream replication.StreamID, tail replication.EntryID) {
	if ps == nil {
		return
	}
	for _, p := range ps.list {
		if p.stream == stream && !p.tail {
			p.Commit = max(p.Commit, tail)
		}
	}
}

// noteRead notes a read of entries that ends at commit. After a CLAIM has moved the pin, a read may catch up. One that
// includes the old end may be the repetition of an earlier read, and cannot be both repeatable and complete.
func (p *pin) noteRead(entries relation.Span, commit replication.EntryID) error {
	if seen := int64(p.seen); p.open && entries.From <= seen && min(entries.To, int64(commit)) > seen {
		return p.errGrown(commit)
	}
	if entries.To > int64(commit) && (!p.open || commit < p.seen) {
		p.open, p.seen = true, commit
	}
	return nil
}

// recovered identifies the last recovery of a stream; ok is false if the stream is gone.
func (s *Server) recovered(id replication.StreamID) (_ replication.ConfigNumber, ok bool) {
	desc, ok := s.cfg.Catalog.Snapshot().StreamByID(id)
	return desc.Config.Recovered, ok
}

// check returns an error if the transaction's view of the stream no longer fits together: the pinned entries may be
// lost, or the rows that it has buffered do not follow them.
func (p *pin) check(s *session) error {
	if now, ok := s.server.recovered(p.stream); ok && now != p.recovered {
		return p.errChanged("was recovered")
	}
	if g := &s.tx.group; !g.empty() && g.shared == nil && g.desc().ID == p.stream && g.first > p.Commit+1 {
		return p.errGrown(g.first - 1)
	}
	return nil
}

// read is streamRelation.read, but never leaves out entries that were trimmed after p was made. p may be nil.
func (p *pin) read(ctx context.Context, r *streamRelation, req engine.ReadRequest,
	spec *relation.ScanSpec) (engine.Scanner, error) {
	if p == nil || req.From != 0 && req.From < p.First {
		return r.read(ctx, req, spec)
	}
	scan := &pinnedScan{pin: p}
	req.From = max(req.From, p.First)
	if req.Descending { // it may never get as far as the trim
		now, err := r.bounds(ctx)
		if err != nil {
			return nil, err
		}
		if now.First > req.From && now.First <= req.To {
			req.From, scan.atEnd = now.First, p.errTrimmed()
		}
	}
	var err error
	if scan.Scanner, err = r.read(ctx, req, spec); err != nil {
		return nil, p.explain(err)
	}
	return scan, nil
}

// pinnedScan is a scan of pinned entries.
type pinnedScan struct {
	engine.Scanner
	pin   *pin
	atEnd error // set if Scanner ends early, at a trim
}

// Err is only called once Next has returned false.
func (s *pinnedScan) Err() error {
	if err := s.Scanner.Err(); err != nil {
		return s.pin.explain(err)
	}
	return s.atEnd
}

func (p *pin) explain(err error) error {
	if engine.KindOf(err) == engine.KindTrimmed {
		return p.errTrimmed()
	}
	return err
}

func (p *pin) errGrown(tail replication.EntryID) error {
	return &engine.Error{Op: "append", Stream: p.stream, Name: p.name, Kind: engine.KindChanged, Tail: tail}
}

func (p *pin) errTrimmed() error { return p.errChanged("was trimmed") }

func (p *pin) errChanged(how string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "could not serialize access due to concurrent update").
		WithDetail("Stream \"%s\" %s after the transaction had read it.", p.name, how).
		WithHint("Repeat the transaction.")
}

// checkReads is called before the transaction's group is appended, which ends the transaction. It returns an error if
// the level of isolation forbids the append, and leaves to a sequencer what only that can check.
func (s *session) checkReads() error {
	g, read := &s.tx.group, s.tx.pins
	s.tx.pins = nil
	if read == nil || g.empty() {
		return nil
	}
	serializable := s.settings.Isolation() == settings.Serializable
	for _, p := range read.list {
		target := p.stream == g.desc().ID
		switch {
		case !p.open:
		case p.seen < p.Commit && (serializable || target && g.shared == nil):
			return p.errGrown(p.Commit)
		case target && g.shared == nil:
			// At REPEATABLE READ too: a writer that reads after its CLAIM relies on knowing all entries.
			if err := p.check(s); err != nil {
				return err
			}
		case !serializable, p.isHeld(s):
		case target && !p.local:
			if err := p.check(s); err != nil {
				return err
			}
			if g.unchanged == nil || p.Commit < *g.unchanged {
				g.unchanged = new(p.Commit)
			}
		case g.shared != nil && !p.tail: // most tails are read in batches, whose results cannot change
			return p.errUnchecked(pgerrcode.FeatureNotSupported, g).WithHint(nothingAppended +
				"Use READ COMMITTED, and give each row the version that its key must get.")
		default:
			warning := p.errUnchecked(pgerrcode.Warning, g).WithHint(
				"Claim that stream too, read it only up to a known entry_id, or use REPEATABLE READ.")
			if err := s.hazards.Check(hazard.UncheckedRead, warning); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkOnNode stands in for a sequencer of an older release. It returns an error unless a shared stream still ends at an
// entry, and warns of the appends that may come between this check and the transaction's own.
func checkOnNode(ctx context.Context, s *session, desc *state.Desc, end replication.EntryID) error {
	ctx, cancel := s.server.bounded(ctx, s.settings.AppendTimeout(), "append", *desc)
	defer cancel()
	tail, err := s.server.cfg.Engine.ReadPoint(ctx, desc.ID, desc.Config)
	if err != nil {
		return ended(ctx, err)
	}
	if tail > end {
		return &engine.Error{Op: "append", Stream: desc.ID, Kind: engine.KindChanged, Tail: tail}
	}
	return s.hazards.Check(hazard.UncheckedRead, pgerror.Newf(pgerrcode.Warning,
		"cannot fully serialize an append to stream \"%s\" before all nodes are upgraded", desc.Name).
		WithDetail("The stream has not grown since the transaction read it, but a concurrent append is not detected.").
		WithHint("Upgrade all nodes, or give each row the version that its key must get."))
}

// isHeld reports whether the session's own claim keeps the stream from growing beyond p.
func (p *pin) isHeld(s *session) bool {
	c := s.claims.byStream[p.stream]
	return c != nil && c.Valid() > 0 && c.Next() == p.Commit+1
}

func (p *pin) errUnchecked(code string, g *group) *pgerror.Error {
	return pgerror.Newf(code, "cannot serialize an append to stream \"%s\" with a read of stream \"%s\"",
		g.desc().Name, p.name).
		WithDetail("The writer of \"%s\" cannot tell whether the entries that were read are still the last ones.",
			g.desc().Name)
}
