package pgfront

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/rowcodec"
	"github.com/walle-log/walle/replication"
)

// streamRelation is a stream as a session sees it: what is committed, and what
// the session's transaction has buffered.
type streamRelation struct {
	session *session
	desc    state.Desc
	rel     *relation.Desc
	granted *rights.Actor // who was last found to be allowed to read it; nil if nobody was

	warnedAt time.Time // of the last statement that historyScan has warned
}

func newStreamRelation(s *session, desc state.Desc) *streamRelation {
	r := &streamRelation{session: s, desc: desc, rel: streamDesc(desc)}
	r.rel.Indexes = s.server.cluster.Indexes.Of(&r.desc)
	return r
}

func (r *streamRelation) Desc() *relation.Desc { return r.rel }

func (r *streamRelation) linearizable() bool {
	return r.session.settings.Get("read_consistency") == "linearizable"
}

// ownDecided waits until it is known what became of the session's own appends: the
// rows of its transaction are shown behind those that are committed, without a hole. For a shared stream it
// finds out which of them ON CONFLICT skips.
func (r *streamRelation) ownDecided(ctx context.Context) error {
	g := &r.session.tx.group
	switch {
	case g.empty() || g.desc().ID != r.desc.ID:
		return nil
	case g.shared == nil:
		return r.session.waits.decided(ctx, g.claim)
	}
	return r.pending(len(g.payloads)).decide(ctx)
}

// Scan is relation.Relation's.
func (r *streamRelation) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	return r.newView().Scan(ctx, spec)
}

// request is what engine is asked for. An end that is not bounded is 0.
func (r *streamRelation) request(spec relation.ScanSpec, pin *engine.Pin) engine.ReadRequest {
	req := engine.ReadRequest{
		Stream: r.desc.ID, Config: r.desc.Config, Descending: spec.Descending, Follow: spec.Follow, Pin: pin,
		NoData: !needsData(spec), Few: int(min(spec.Limit, math.MaxInt32)),
		Local: r.session.settings.ReadsLocal(), Aside: r.session.settings.ReadsAside(), Memory: &r.session.pages,
	}
	if spec.Entries.From > 0 {
		req.From = replication.EntryID(spec.Entries.From)
	}
	if spec.Entries.To != math.MaxInt64 {
		req.To = replication.EntryID(spec.Entries.To)
	}
	return req
}

// The columns of a stream. Declared columns take the place of data, and those after it.
const (
	entryColumn = iota
	termColumn
	appendedColumn
	dataColumn
)

// needsData reports whether a scan looks at a column that is stored in the entries' data.
func needsData(spec relation.ScanSpec) bool {
	return spec.Columns == nil || slices.Contains(spec.Columns[dataColumn:], true)
}

// payloads are the first n that the transaction is going to append to the stream.
func (r *streamRelation) payloads(n int) [][]byte {
	g := &r.session.tx.group
	if g.empty() || g.shared != nil || g.desc().ID != r.desc.ID {
		return nil
	}
	return g.payloads[:min(n, len(g.payloads))]
}

// buffered are the rows within span among the first n that the transaction is going to append.
func (r *streamRelation) buffered(span relation.Span, n int) (rows [][]query.Value, err error) {
	payloads := r.payloads(n)
	if len(payloads) == 0 {
		return nil, nil
	}
	r.session.out.reply.fixTerm() // the term in these rows cannot be revised together with that in RETURNING
	entry, decoder := r.session.tx.group.told(), rowcodec.NewDecoder(r.desc.Schema, nil)
	for _, data := range payloads {
		if id := int64(entry.id); id >= span.From && id <= span.To {
			row, err := entry.with(data, decoder, len(r.rel.Columns))
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		}
		entry.id++
	}
	return rows, nil
}

// DiskUsage is relation.Sized's.
func (r *streamRelation) DiskUsage() (bytes int64, ok bool, err error) {
	now, ok := r.session.server.cfg.Catalog.Snapshot().StreamByID(r.desc.ID)
	if !ok || !r.session.access.sees(&now) {
		return 0, false, nil
	}
	n, ok, err := r.session.server.cfg.Engine.Status.DiskUsage(r.desc.ID)
	return int64(n), ok, err
}

// CountRange is relation.RangeStats'.
func (r *streamRelation) CountRange(ctx context.Context, entries relation.Span) (relation.RangeCount, error) {
	return r.newView().CountRange(ctx, entries)
}

// countRange counts among the entries within b and the first rows of the transaction.
func (r *streamRelation) countRange(entries relation.Span, b engine.Bounds,
	buffered int) (c relation.RangeCount, err error) {
	first, last := int64(b.First), int64(b.Commit)
	if n := len(r.payloads(buffered)); n > 0 {
		last = max(last, int64(r.session.tx.group.first)+int64(n)-1)
	}
	if entries.From >= 1 && entries.From < first && entries.From <= min(entries.To, last) {
		return c, &engine.Error{Op: "read", Stream: r.desc.ID, Name: r.desc.Name, Kind: engine.KindTrimmed, First: b.First}
	}
	low, high := max(entries.From, first), min(entries.To, last)
	if low > high {
		return c, nil
	}
	if r.session.settings.ReadsLocal() {
		if id, lacks := r.session.server.cfg.Engine.Lacks(r.request(relation.ScanSpec{Entries: relation.Span{From: low, To: high}}, nil)); lacks {
			return c, &engine.Error{Op: "read", Stream: r.desc.ID, Name: r.desc.Name, Kind: engine.KindNotHere, Entry: id}
		}
	}
	// Abandoned entries are no error here: the client's Trim counts the whole stream, and it has to get rid of them.
	now, _ := r.session.server.cfg.Catalog.Snapshot().StreamByID(r.desc.ID)
	lost := now.Lost().Count(replication.EntryID(low), replication.EntryID(high))
	return relation.RangeCount{Count: high - low + 1, Min: low, Max: high, Lost: lost}, nil
}

// narrow cuts req to the entries whose appended_at may lie in span. They follow
// each other, since appended_at does not decrease.
func (r *streamRelation) narrow(ctx context.Context, req *engine.ReadRequest, span relation.Span) error {
	if span.Full() {
		return nil
	}
	low, high := max(req.From, req.Pin.First), req.Pin.Commit
	if req.To != 0 {
		high = min(high, req.To)
	}
	if low > high {
		return nil
	}
	within := engine.ReadRequest{Stream: r.desc.ID, Config: r.desc.Config, From: low, To: high, Pin: req.Pin,
		Local: req.Local, Aside: req.Aside}
	if span.From != math.MinInt64 {
		from, err := r.session.server.cfg.Engine.FirstSince(ctx, within, wall(span.From))
		if lost, ok := errors.AsType[*engine.Error](err); ok && errors.Is(err, engine.ErrAbandoned) {
			from = min(lost.Entry, high+1) // the scan fails if it needs that entry
		} else if err != nil {
			return err
		}
		if from > low {
			req.From = from
		}
	}
	if span.To != math.MaxInt64 {
		behind, err := r.session.server.cfg.Engine.FirstSince(ctx, within, wall(span.To+1))
		if errors.Is(err, engine.ErrAbandoned) { // as above
			return nil
		}
		if err != nil {
			return err
		}
		if behind <= high {
			req.To = max(behind-1, 1)
		}
	}
	return nil
}

// pgEpoch is 2000-01-01, from which PostgreSQL counts, in µs since 1970.
const pgEpoch = 946684800 * datum.MicrosPerSecond

// micros is appended_at as PostgreSQL counts.
func micros(e *replication.Entry) int64 { return e.AppendedAt - pgEpoch }

// wall is a time of PostgreSQL as entries have it.
func wall(micros int64) int64 {
	if micros > math.MaxInt64-pgEpoch {
		return math.MaxInt64
	}
	return micros + pgEpoch
}

// gathered returns once a stream does not wait for the end of a recovery.
func (s *Server) gathered(ctx context.Context, id replication.StreamID) error {
	d, _ := s.cfg.Catalog.Snapshot().StreamByID(id)
	_, err := s.cfg.Catalog.AwaitRecovered(ctx, d)
	return err
}
