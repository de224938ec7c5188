package pgfront

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query/relation"
)

func newReadingNode(s *Server) *reading.Node {
	return &reading.Node{Catalog: s.cfg.Catalog, Engine: s.cfg.Engine, Keys: s.cfg.Keys, Readers: s.cfg.Sequencer.Readers}
}

// newReader needs the session's account.
func newReader(s *session) reading.Reader {
	return reading.Reader{
		Node: s.server.reading, Client: readingSession{s}, Buffer: readingBuffer{s}, Access: &s.access, Transaction: &s.tx.reads,
		Settings: &s.settings, Account: s.account, Memory: &s.pages, Turns: s.life.turns,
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

// mayRead is query.Env's.
func (s *session) mayRead(rel relation.Relation) error {
	if r, ok := rel.(*streamRelation); ok {
		return r.Authorize()
	}
	if _, ok := rel.(relation.Pages); ok {
		if err := s.toldVersions.checkPage(rel.Desc()); err != nil {
			return err
		}
	}
	return s.access.MayReadSystem(rel.Desc()) // most show only what the session may see
}

// readingSession implements reading.Client.
type readingSession struct{ *session }

func (s readingSession) Describe(desc state.Desc) *relation.Desc {
	rel := s.describeStream(desc)
	s.view.exportVersion(rel)
	rel.Indexes = s.server.cluster.Indexes.Searched(&desc)
	return rel
}

func (s readingSession) CountRead(bytes int, inParallel bool) {
	s.meter.read(bytes)
	if inParallel {
		s.meter.node.ReadInParallel(bytes)
	}
}

func (s readingSession) AwaitEntries(ctx context.Context, at reading.Place, mayPause bool, wait func(context.Context) error) error {
	if !mayPause {
		ctx = reading.WithFetchDeadline(ctx, time.Time{})
	}
	return s.awaitEntries(ctx, at, wait)
}
