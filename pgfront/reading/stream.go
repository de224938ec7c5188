package reading

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// Stream is a stream as a session sees it: what is committed, and what
// the session's transaction has buffered.
type Stream struct {
	reader  *Reader
	desc    state.Desc
	rel     *relation.Desc
	granted *rights.Actor // who was last found to be allowed to read it; nil if nobody was

	entrySize int // 0 until it has been estimated
}

// Stream returns the relation for a stream. Authorize must succeed before it is read.
func (rd *Reader) Stream(desc state.Desc) *Stream {
	return &Stream{reader: rd, desc: desc, rel: rd.Client.Describe(desc)}
}

// Planned returns the stream as the catalog had it when r was made.
func (r *Stream) Planned() *state.Desc { return &r.desc }

// isNew reports whether r is a table that the transaction has created. It has no log yet, only the transaction's rows.
func (r *Stream) isNew() bool { return state.IsProvisional(r.desc.ID) }

// stream finds r in a relation that embeds it.
func (r *Stream) stream() *Stream { return r }

// Authorize returns an error unless the session's role may read the stream. That role then counts for the statement.
func (r *Stream) Authorize() error { return r.reader.Access.MayRun(&r.desc, rights.Select, &r.granted) }

// MayStill returns an error if a statement that runs must not read the stream any more.
func (r *Stream) MayStill() error {
	p := r.permit()
	return p.Check()
}

func (r *Stream) permit() access.Permit { return r.reader.Access.PermitToRead(&r.desc, r.granted) }

func (r *Stream) Desc() *relation.Desc { return r.rel }

func (r *Stream) linearizable() bool {
	return r.reader.Settings.ReadConsistency() == "linearizable"
}

// Scan is relation.Relation's.
func (r *Stream) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	return r.newView().Scan(ctx, spec)
}

// request is what engine is asked for. An end that is not bounded is 0.
func (r *Stream) request(spec relation.ScanSpec, pin *engine.Pin) engine.ReadRequest {
	req := engine.ReadRequest{
		Stream: r.desc.ID, Config: r.desc.Config, Descending: spec.Descending, Follow: spec.Follow, Pin: pin,
		NoData: !needsData(spec), Few: int(min(spec.Limit, math.MaxInt32)),
		Local: r.reader.Settings.ReadsLocal(), Aside: r.reader.Settings.ReadsAside(), Memory: r.reader.Memory,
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
	EntryColumn = iota
	TermColumn
	AppendedColumn
	DataColumn
)

// needsData reports whether a scan looks at a column that is stored in the entries' data.
func needsData(spec relation.ScanSpec) bool {
	return spec.Columns == nil || slices.Contains(spec.Columns[DataColumn:], true)
}

// DiskUsage is relation.Sized's.
func (r *Stream) DiskUsage() (bytes int64, ok bool, err error) {
	now, ok := r.reader.Catalog.Snapshot().StreamByID(r.desc.ID)
	if !ok || !r.reader.Access.Sees(&now) {
		return 0, false, nil
	}
	n, ok, err := r.reader.Engine.Status.DiskUsage(r.desc.ID)
	return int64(n), ok, err
}

// CountRange is relation.RangeStats'.
func (r *Stream) CountRange(ctx context.Context, entries relation.Span) (relation.RangeCount, error) {
	return r.newView().CountRange(ctx, entries)
}

// countRange counts among the entries within b and the first rows of the transaction.
func (r *Stream) countRange(entries relation.Span, b engine.Bounds,
	buffered int) (c relation.RangeCount, err error) {
	first, last := int64(b.First), int64(b.Commit)
	if own := r.reader.Buffer.Appends().To(r.desc.ID); own.numbered(buffered) > 0 {
		last = max(last, int64(own.First)+int64(own.numbered(buffered))-1)
	}
	if entries.From >= 1 && entries.From < first && entries.From <= min(entries.To, last) {
		return c, &engine.Error{Op: "read", Stream: r.desc.ID, Name: r.desc.Name, Kind: engine.KindTrimmed, First: b.First}
	}
	low, high := max(entries.From, first), min(entries.To, last)
	if low > high {
		return c, nil
	}
	if r.reader.Settings.ReadsLocal() {
		if id, lacks := r.reader.Engine.Lacks(r.request(relation.ScanSpec{Entries: relation.Span{From: low, To: high}}, nil)); lacks {
			return c, &engine.Error{Op: "read", Stream: r.desc.ID, Name: r.desc.Name, Kind: engine.KindNotHere, Entry: id}
		}
	}
	// Abandoned entries are no error here: the client's Trim counts the whole stream, and it has to get rid of them.
	now, _ := r.reader.Catalog.Snapshot().StreamByID(r.desc.ID)
	lost := now.Lost().Count(replication.EntryID(low), replication.EntryID(high))
	return relation.RangeCount{Count: high - low + 1, Min: low, Max: high, Lost: lost}, nil
}

// narrow cuts req to the entries whose appended_at may lie in span. They follow
// each other, since appended_at does not decrease.
func (r *Stream) narrow(ctx context.Context, req *engine.ReadRequest, span relation.Span) error {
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
		from, err := r.reader.Engine.FirstSince(ctx, within, Wall(span.From))
		if lost, ok := errors.AsType[*engine.Error](err); ok && errors.Is(err, engine.ErrAbandoned) {
			from = min(lost.Entry, high+1) // the scan fails if it needs that entry
		} else if err != nil && engine.KindOf(err) != engine.KindTrimmed { // or an erased one
			return err
		}
		if from > low {
			req.From = from
		}
	}
	if span.To != math.MaxInt64 {
		behind, err := r.reader.Engine.FirstSince(ctx, within, Wall(span.To+1))
		if errors.Is(err, engine.ErrAbandoned) || engine.KindOf(err) == engine.KindTrimmed { // as above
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

// Wall is a time of PostgreSQL as entries have it.
func Wall(micros int64) int64 {
	if micros > math.MaxInt64-pgEpoch {
		return math.MaxInt64
	}
	return micros + pgEpoch
}

// gathered returns once a stream does not wait for the end of a recovery.
func (n *Node) gathered(ctx context.Context, id replication.StreamID) error {
	d, _ := n.Catalog.Snapshot().StreamByID(id)
	_, err := n.Catalog.AwaitRecovered(ctx, d)
	return err
}
