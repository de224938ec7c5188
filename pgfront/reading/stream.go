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
	granted *rights.Actor // the role that last passed the check for reading; nil if none has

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

// stream returns r. It lets this package extract the Stream from a relation that embeds one.
func (r *Stream) stream() *Stream { return r }

// Authorize returns an error unless the session's role may read the stream. Later checks during the statement use
// that same role.
func (r *Stream) Authorize() error { return r.reader.Access.MayRun(&r.desc, rights.Select, &r.granted) }

// MayStill returns an error if a running statement has lost the right to read the stream.
func (r *Stream) MayStill() error {
	p := r.permit()
	return p.Check()
}

func (r *Stream) permit() access.Permit { return r.reader.Access.PermitToRead(&r.desc, r.granted) }

func (r *Stream) Desc() *relation.Desc { return r.rel }

func (r *Stream) linearizable() bool {
	return r.reader.Settings.ReadConsistency() == "linearizable"
}

// Scan implements relation.Relation.
func (r *Stream) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	return r.newView().Scan(ctx, spec)
}

// request returns the engine's read request for a scan. In the request, 0 stands for an unbounded end of the range.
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

// The indexes of a stream's columns. If the stream has declared columns, they start at DataColumn.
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

// DiskUsage implements relation.Sized.
func (r *Stream) DiskUsage() (bytes int64, ok bool, err error) {
	now, ok := r.reader.Catalog.Snapshot().StreamByID(r.desc.ID)
	if !ok || !r.reader.Access.Sees(&now) {
		return 0, false, nil
	}
	n, ok, err := r.reader.Engine.Status.DiskUsage(r.desc.ID)
	return int64(n), ok, err
}

// CountRange implements relation.RangeStats.
func (r *Stream) CountRange(ctx context.Context, entries relation.Span) (relation.RangeCount, error) {
	return r.newView().CountRange(ctx, entries)
}

// countRange counts the entries in a range. It considers the committed entries within b, and the transaction's first
// buffered rows.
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
	// Abandoned entries are not an error here. The client library's Trim counts the whole stream, and must be able to
	// trim such entries away.
	now, _ := r.reader.Catalog.Snapshot().StreamByID(r.desc.ID)
	lost := now.Lost().Count(replication.EntryID(low), replication.EntryID(high))
	return relation.RangeCount{Count: high - low + 1, Min: low, Max: high, Lost: lost}, nil
}

// narrow restricts req to the entries whose appended_at may lie in span. These entries are consecutive, since
// appended_at never decreases.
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
		} else if err != nil && engine.KindOf(err) != engine.KindTrimmed { // the scan also reports a trimmed entry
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

// pgEpoch is PostgreSQL's epoch, 2000-01-01, in microseconds since 1970.
const pgEpoch = 946684800 * datum.MicrosPerSecond

// micros returns an entry's appended_at in microseconds since PostgreSQL's epoch.
func micros(e *replication.Entry) int64 { return e.AppendedAt - pgEpoch }

// Wall converts a PostgreSQL timestamp to microseconds since 1970, which is what entries store.
func Wall(micros int64) int64 {
	if micros > math.MaxInt64-pgEpoch {
		return math.MaxInt64
	}
	return micros + pgEpoch
}

// gathered waits until any recovery of the stream has finished.
func (n *Node) gathered(ctx context.Context, id replication.StreamID) error {
	d, _ := n.Catalog.Snapshot().StreamByID(id)
	_, err := n.Catalog.AwaitRecovered(ctx, d)
	return err
}
