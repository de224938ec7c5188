package session

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/verify"
	"github.com/walle-log/walle/query/relation"
)

func newReadingNode(n *Node) *reading.Node {
	return &reading.Node{Catalog: n.cfg.Catalog, Engine: n.cfg.Engine, Keys: n.cfg.Keys, Readers: n.cfg.Sequencer.Readers}
}

// newReader returns the session's reader. The session's memory account must already be open.
func newReader(s *Session) reading.Reader {
	return reading.Reader{
		Node: s.node.reading, Client: readingSession{s}, Buffer: readingBuffer{s}, Access: &s.access, Transaction: &s.tx.reads,
		Settings: &s.settings, Account: s.account, Memory: &s.pages, Turns: s.life.Turns(),
	}
}

// StreamRelation is a stream in a plan. It adds walle.verify() to the reads.
type StreamRelation struct {
	*reading.Stream
	session *Session
}

func NewStreamRelation(s *Session, desc state.Desc) *StreamRelation {
	return &StreamRelation{s.reads.Stream(desc), s}
}

// mayRead implements query.Env.MayRead. It checks every read, including those of a tail or a page, which pin no
// stream.
func (s *Session) mayRead(rel relation.Relation) error {
	// Any statement but a SELECT may be an INSERT, or may run one, as EXECUTE and EXPLAIN ANALYZE do.
	if _, selects := s.tx.latest.(*sql.Select); !selects || s.InAnyBlock() {
		s.noteRead(rel.Desc().OID)
	}
	if r, ok := rel.(*StreamRelation); ok {
		return r.Authorize()
	}
	if _, ok := rel.(relation.Pages); ok {
		if err := s.toldVersions.checkPage(rel.Desc()); err != nil {
			return err
		}
	}
	return s.access.MayReadSystem(rel.Desc()) // most system relations show only what the session may see
}

// readingSession implements reading.Client.
type readingSession struct{ *Session }

func (s readingSession) Describe(desc state.Desc) *relation.Desc {
	rel := s.DescribeStream(desc)
	s.view.exportVersion(rel)
	rel.Indexes = s.node.cluster.Indexes.Searched(&desc)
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

// Verified implements relation.Verifier.
func (r *StreamRelation) Verified(border int64) relation.Relation {
	return verify.Replica(r.Stream, r.session.node.cfg.Engine, border)
}

// VerifiedArchive implements relation.Verifier.
func (r *StreamRelation) VerifiedArchive() relation.Relation {
	return verify.Archive(r.Stream, r.session.node.cfg.Archive, r.session.out.seesStore)
}
