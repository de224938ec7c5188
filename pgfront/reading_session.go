package pgfront

import (
	"context"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/reading"
)

func newReadingNode(s *Server) *reading.Node {
	return &reading.Node{Catalog: s.cfg.Catalog, Engine: s.cfg.Engine, Keys: s.cfg.Keys}
}

// newReader needs the session's account.
func newReader(s *session) reading.Reader {
	return reading.Reader{
		Node: s.server.reading, Session: readingSession{s}, Rights: readingRights{s}, Transaction: readingTransaction{s},
		Settings: &s.settings, Hazards: s.hazards, Account: s.account, Memory: &s.pages, Turns: s.life.turns,
	}
}

// streamRelation is a stream in a plan. It adds walle.verify() to the reads.
type streamRelation struct {
	*reading.Stream
	session *session
}

func newStreamRelation(s *session, desc state.Desc) *streamRelation {
	return &streamRelation{s.reads.Stream(desc), s}
}

// readingSession implements reading.Session.
type readingSession struct{ *session }

func (s readingSession) Consistency() engine.Consistency { return s.consistency() }
func (s readingSession) Codec() *query.Codec             { return s.codec }
func (s readingSession) Consumes() bool                  { return s.claims.consumes }

func (s readingSession) Describe(desc state.Desc) *relation.Desc {
	rel := s.describeStream(desc)
	s.view.exportVersion(rel)
	rel.Indexes = s.server.cluster.Indexes.Of(&desc)
	return rel
}

func (s readingSession) FreshCatalog() (*state.Snapshot, error) {
	return s.server.freshCatalog(s.life.running())
}

func (s readingSession) ConfirmName(ctx context.Context, name string,
	find func(context.Context, string) (state.Desc, bool, error)) (state.Desc, bool, error) {
	bounded, cancel := context.WithTimeout(ctx, s.server.cfg.Engine.Patience.For(lookupTimeout))
	defer cancel()
	d, exists, err := find(bounded, name)
	return d, exists, ended(bounded, err)
}

func (s readingSession) CountRead(bytes int, inParallel bool) {
	s.meter.read(bytes)
	if inParallel {
		s.meter.node.ReadInParallel(bytes)
	}
}

func (s readingSession) AwaitEntries(ctx context.Context, of *reading.Stream, mayPause bool, wait func(context.Context) error) error {
	if !mayPause {
		ctx = context.WithValue(ctx, fetchUntil{}, nil)
	}
	return s.awaitEntries(ctx, of, wait)
}

func (s readingSession) BeginScan(d *state.Desc, spec relation.ScanSpec) reading.Delivery {
	if scan := s.claims.beginScan(d, spec); scan != nil {
		return scan
	}
	return nil
}

// readingRights implements reading.Rights.
type readingRights struct{ *session }

func (s readingRights) Sees(d *state.Desc) bool       { return s.access.sees(d) }
func (s readingRights) MaySelect(d *state.Desc) error { return s.access.mayUse(d, rights.Select) }

func (s readingRights) MayFind(d *state.Desc, exists bool) (bool, error) {
	_, err := s.access.actor()
	return err == nil && s.access.mayFind(d, exists), err
}

func (s readingRights) MayRead(d *state.Desc, granted **rights.Actor) error {
	return s.access.mayRun(d, rights.Select, granted)
}

func (s readingRights) MayStill(d *state.Desc, granted *rights.Actor) error {
	p := s.permitToRead(d, granted)
	return p.check()
}

func (s readingRights) Permit(d *state.Desc, granted *rights.Actor) reading.Permit {
	return &readPermit{s.permitToRead(d, granted)}
}

func (s readingRights) permitToRead(d *state.Desc, granted *rights.Actor) permit {
	p := s.permit(d, rights.Select)
	if granted != nil {
		p.role, p.seen = granted.Role.OID, granted.State
	}
	return p
}

// readPermit implements reading.Permit.
type readPermit struct{ permit }

func (p *readPermit) Check() error                                      { return p.check() }
func (p *readPermit) Hold(ctx context.Context) (context.Context, error) { return p.hold(ctx) }
func (p *readPermit) Close()                                            { p.close() }
