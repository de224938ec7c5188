package reading

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/pgfront/paging"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// pageRows are the rows of walle.read(): one for each entry, and then a closing row without an entry.
type pageRows struct {
	log     *pageLog
	page    *paging.Page
	entries *streamRows // the entries of page, as rows with room for the extra columns
	spec    relation.PageSpec
	keys    []query.Value
	extra   int    // the index of the first of relation.PageColumns
	release func() // stops counting the session as a follower; nil if the page does not wait

	// The position of the last row. The page is ahead of this position while the field entries has rows left.
	at         paging.Position
	hasEntries bool
	closed     bool
	formatter  paging.Formatter
	texts      []byte // the encoded positions of the current rows
	row        []query.Value
	err        error
}

// The indices of relation.PageColumns.
const (
	nextPositionColumn = iota
	atEndColumn
	pageInfoColumn
)

// pageInfo is the column page_info.
type pageInfo struct {
	Bytes     int64                `json:"bytes"`
	Tail      *replication.EntryID `json:"tail_entry_id"`
	Key       *string              `json:"key"`
	Versioned bool                 `json:"versioned"`
}

func newPageRows(log *pageLog, page *paging.Page, spec relation.PageSpec, keys []query.Value) *pageRows {
	r := &pageRows{log: log, page: page, spec: spec, keys: keys, extra: len(log.stream.rel.Columns), at: page.Position()}
	used := slices.Clone(spec.Columns[:r.extra])
	used[TermColumn] = true
	r.entries = log.stream.newRows(page, relation.ScanSpec{Columns: used})
	r.entries.width, r.entries.own = len(spec.Columns), make([]query.Value, len(spec.Columns))
	r.entries.follows = spec.Leads
	if spec.Wait > 0 {
		r.release = log.reader.Client.Follow(log.stream.desc.ID)
	}
	return r
}

func (r *pageRows) Next(ctx context.Context) bool {
	if r.closed {
		return false
	}
	r.err = nil
	if r.entries.Next(ctx) {
		r.row, r.texts = r.entries.Row(), borrowed.Reuse(r.texts)
		r.complete(r.row)
		return true
	}
	failure := r.entries.Err()
	if failure == relation.ErrPaused {
		r.page.Resume()
		r.err = failure
		return false
	}
	r.closed = failure != nil || !r.spec.Continuous || r.page.IsFull()
	switch {
	case failure == nil:
		r.at = r.page.Position()
		r.log.reader.pageEnd = pageEnd{r.at, r.log.stream.desc.Config.Recovered}
		r.row, r.err = r.closingRow(r.page.AtEnd())
	case ctx.Err() == nil && r.leavesToNextPage(failure):
		r.log.reader.pageEnd = pageEnd{}
		r.row, r.err = r.closingRow(false)
	case r.spec.Silent && concernsOneReader(failure):
		r.row = make([]query.Value, len(r.spec.Columns))
	default:
		r.err = r.log.explain(failure)
	}
	return r.err == nil
}

// leavesToNextPage reports whether a failure should just end the page, so that the next call runs into the failure.
// Failing now would lose the rows already read, because most drivers discard the rows of a failed statement. And after
// a change of the stream the error may mislead: a drop looks like a revoked right.
func (r *pageRows) leavesToNextPage(failure error) bool {
	return (r.hasEntries && !r.spec.Continuous) || failure == paging.ErrChanged ||
		engine.KindOf(failure) == engine.KindRecovered || r.log.checkUnchanged() != nil
}

// Batch implements relation.Batched.
func (r *pageRows) Batch(ctx context.Context, most int) [][]query.Value {
	if r.closed {
		return nil
	}
	rows := r.entries.Batch(ctx, most)
	r.texts = borrowed.Reuse(r.texts)
	for _, row := range rows {
		r.complete(row)
	}
	return rows
}

// complete advances the position to the entry in row, and fills in the row's page columns.
func (r *pageRows) complete(row []query.Value) {
	r.at.Entry, r.at.Term = replication.EntryID(row[EntryColumn].Int()), replication.Term(row[TermColumn].Int())
	r.hasEntries, row[r.extra+atEndColumn] = true, datum.Bool(false)
	if r.spec.Columns[r.extra+nextPositionColumn] {
		start := len(r.texts)
		r.texts = r.formatter.Append(r.texts, r.at)
		row[r.extra+nextPositionColumn] = datum.Bytes(r.texts[start:])
	}
}

func (r *pageRows) closingRow(atEnd bool) ([]query.Value, error) {
	row, info := make([]query.Value, len(r.spec.Columns)), pageInfo{Bytes: r.page.Bytes()}
	if tail, ok := r.page.MaybeTail(); ok {
		info.Tail = &tail
	}
	if stream := r.log.stream.rel; stream.Key != nil {
		info.Key, info.Versioned = &stream.Columns[stream.Key.Column].Name, stream.Key.Version > 0 && !stream.Columns[stream.Key.Version].Internal
		if len(r.keys) == 1 {
			row[stream.Key.Column] = r.keys[0]
		}
	}
	text, err := json.Marshal(info)
	own := row[r.extra:]
	own[nextPositionColumn], own[atEndColumn], own[pageInfoColumn] = datum.String(r.at.String()), datum.Bool(atEnd), datum.Bytes(text)
	return row, err
}

func (r *pageRows) Row() []query.Value { return r.row }
func (r *pageRows) Err() error         { return r.err }

func (r *pageRows) Close() error {
	if r.release != nil {
		r.release()
	}
	r.closed, r.release = true, nil
	return r.entries.Close()
}
