package reading

import (
	"context"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// streamRows returns the rows of a scan. The fields before and after hold rows that are already in memory, such as the
// transaction's own rows. They are returned before and after the scanned rows.
type streamRows struct {
	scan          engine.Scanner
	before, after [][]query.Value
	stream        *Stream
	permit        access.Permit // the permit to read the stream, which is checked for each page
	view          *streamView   // the view that holds the scan's pin; may be nil
	readers       Delivery      // nil unless the session has claimed a consumer

	entryDecoder
	// single turns batches off, in three cases. A consumer must know exactly how far its reader has read. A node may
	// have thousands of tails, whose batches would take too much memory. And a scan of a few rows gains nothing from
	// them.
	single  bool
	follows bool // the rows come from a tail

	ahead []replication.Entry // the scan's current page; the entries before r.at have been consumed
	at    int
	begun bool // scan has returned at least one entry
	row   []query.Value
	own   []query.Value
	loan  borrowed.Loan // covers the entry data that r.own points into
	err   error
}

// fewestBatched is the smallest number of rows for which batches are worth their memory.
const fewestBatched = 32

// Rows returns the rows for the entries of a scan, with the columns that spec asks for.
func (r *Stream) Rows(scan engine.Scanner, spec relation.ScanSpec) relation.Rows {
	return r.newRows(scan, spec)
}

func (r *Stream) newRows(scan engine.Scanner, spec relation.ScanSpec) *streamRows {
	rows := &streamRows{scan: scan, stream: r, permit: r.permit(), own: make([]query.Value, len(r.rel.Columns))}
	if r.reader.Consumers != nil {
		rows.readers = r.reader.Consumers.BeginScan(&r.desc, spec)
	}
	rows.entryDecoder = r.newEntryDecoder(spec.Columns, spec.Prefilters)
	rows.single = rows.readers != nil || spec.Follow || (spec.Limit > 0 && spec.Limit < fewestBatched)
	rows.follows = spec.Follow
	return rows
}

func (r *streamRows) Next(ctx context.Context) bool {
	for r.at < len(r.ahead) {
		e := &r.ahead[r.at]
		r.at++
		if r.readers != nil {
			r.readers.Passed(e.ID)
		}
		if r.prefilters != nil && !r.passes(e) {
			continue
		}
		if r.tested != nil {
			if err := r.tested.Decode(e.Data, r.own[DataColumn:]); err != nil {
				return r.fail(ctx, e, err)
			}
			if !r.passesTests() {
				continue
			}
		}
		return r.show(ctx, e)
	}
	return r.nextPage(ctx)
}

func (r *streamRows) passesTests() bool {
	for i := range r.tests {
		if p := &r.tests[i]; !p.Admits(r.own[p.Column]) {
			return false
		}
	}
	return true
}

// passes applies the prefilters that can be checked on the raw entry, without decoding it.
func (r *entryDecoder) passes(e *replication.Entry) bool {
	for i := range r.prefilters {
		p := &r.prefilters[i]
		n := int64(0)
		switch {
		case p.Kind == relation.PrefilterWhole:
			if string(e.Data) != p.Text {
				return false
			}
			continue
		case p.Kind == relation.PrefilterLength:
			n = int64(len(e.Data))
		case p.Kind == relation.PrefilterByte && p.N >= int64(len(e.Data)):
			return true // an index beyond the data is an error, which the query reports when it evaluates the row
		case p.Kind == relation.PrefilterByte:
			n = int64(e.Data[p.N])
		case p.Column == EntryColumn:
			n = int64(e.ID)
		case p.Column == TermColumn:
			n = int64(e.Term)
		default:
			n = micros(e)
		}
		if p.Kind == relation.PrefilterRemainder {
			n %= p.N
		}
		if !p.Passes(n) {
			return false
		}
	}
	return true
}

// nextPage advances to the next row when the current page is exhausted.
func (r *streamRows) nextPage(ctx context.Context) bool {
	if r.err = r.permit.Check(); r.err != nil {
		return false
	}
	if r.nextOf(&r.before) {
		return true
	}
	r.forgetPage()
	if r.scan.Next(ctx) {
		r.row, r.begun = r.own, true
		if r.follows {
			r.stream.reader.tailPages++
		}
		e := r.scan.Entry()
		r.ahead, r.at = r.scan.Ahead(), 0
		r.stream.reader.Client.CountRead(pageBytes(e, r.ahead), false)
		r.stream.reader.entriesRead.Add(int64(1 + len(r.ahead)))
		if r.readers != nil {
			r.readers.Passed(e.ID)
		}
		if r.tested != nil {
			if err := r.tested.Decode(e.Data, r.own[DataColumn:]); err != nil {
				return r.fail(ctx, e, err)
			}
		}
		return r.show(ctx, e)
	}
	if r.err = r.view.explain(r.scan.Err()); r.err != nil {
		return false
	}
	return r.nextOf(&r.after)
}

// forgetPage drops all references to the page, so that the page's memory is free while the scan waits.
func (r *streamRows) forgetPage() {
	r.ahead, r.at = nil, 0
	clear(r.own)
	r.loan.End()
}

// show fills in the current row from e. It returns false if e cannot be decoded with the stream's columns.
func (r *streamRows) show(ctx context.Context, e *replication.Entry) bool {
	SetHeader(r.own, e)
	data := r.loan.Lend(e.Data)
	if r.bytes {
		r.own[DataColumn] = datum.Bytes(data)
	} else if r.others != nil {
		if err := r.others.Decode(data, r.own[DataColumn:]); err != nil {
			return r.fail(ctx, e, err)
		}
	}
	return true
}

// SetHeader sets the columns that every stream has.
func SetHeader(row []query.Value, e *replication.Entry) {
	row[EntryColumn] = datum.Int(int64(e.ID))
	row[TermColumn] = datum.Int(int64(e.Term))
	row[AppendedColumn] = datum.Micros(micros(e))
}

func (r *streamRows) fail(ctx context.Context, e *replication.Entry, cause error) bool {
	r.err = r.stream.explainUnreadable(ctx, e, cause)
	return false
}

// explainUnreadable returns the error for an entry that cannot be decoded. The entry is not necessarily corrupt: a
// column may have been widened since the statement was planned, perhaps without this node knowing yet, while the
// client still expects the old type.
func (r *Stream) explainUnreadable(ctx context.Context, e *replication.Entry, cause error) error {
	if !rowcodec.Exceeds(r.desc.Schema, e.Data) {
		return errNotARow(r.desc.Name, e.ID, cause)
	}
	fresh, err := r.reader.freshCatalog(ctx)
	if err != nil {
		return err
	}
	if now, _ := fresh.StreamByID(r.desc.ID); !now.Schema.Equal(r.desc.Schema) {
		return ErrColumnsChanged(r.desc.Name)
	}
	return errNotARow(r.desc.Name, e.ID, cause).WithHint("If a recovery has lost changes of the columns, repeat their ALTER STREAM.")
}

func (r *streamRows) nextOf(rows *[][]query.Value) bool {
	if len(*rows) == 0 {
		return false
	}
	r.row, *rows = (*rows)[0], (*rows)[1:]
	return true
}

func (r *streamRows) Row() []query.Value { return r.row }
func (r *streamRows) Err() error         { return r.err }

// Close closes the scan. It first clears its pointers to the scan and the decoders, because other reads will reuse
// their memory.
func (r *streamRows) Close() error {
	scan := r.scan
	if scan == nil {
		return nil
	}
	r.scan, r.ahead = nil, nil
	r.recycle()
	err := scan.Close()
	if r.view != nil { // the view has opened the scan, so the scan is not a tail
		keys.Recycle(scan)
	}
	return err
}

// pageBytes returns the size of the data in a page of entries.
func pageBytes(first *replication.Entry, rest []replication.Entry) int {
	bytes := len(first.Data)
	for i := range rest {
		bytes += len(rest[i].Data)
	}
	return bytes
}

// ScanBytes is about how much memory a query keeps while it waits for its client to fetch more. That memory is one page
// of entries.
const ScanBytes = 256 << 10
