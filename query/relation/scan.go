package relation

import (
	"math"

	"github.com/walle-log/walle/query/datum"
)

// Span is a range of int64 with both ends included. It is empty if From > To.
type Span struct{ From, To int64 }

// FullSpan is the span without bounds.
func FullSpan() Span { return Span{From: math.MinInt64, To: math.MaxInt64} }

func (s Span) Empty() bool { return s.From > s.To }
func (s Span) Full() bool  { return s == FullSpan() }

// Intersect returns what is in both spans.
func (s Span) Intersect(t Span) Span {
	return Span{From: max(s.From, t.From), To: min(s.To, t.To)}
}

// ScanSpec tells a relation which rows and columns a scan needs, and in which order. "The reader" in these comments is
// the plan step that consumes the rows.
//
// Most fields are hints. The reader checks its conditions again, so a relation may ignore a hint and return extra
// rows. For WHERE entry_id > 10 AND name = 'x', Entries starts at 11, which a stream must obey, and Keys or Prefilters
// may hold 'x', which it may use. A simple relation thus needs no code for indexes.
type ScanSpec struct {
	// Entries bounds entry_id. A relation with EntryID >= 0 must keep to it.
	Entries Span
	// AppendedAt bounds appended_at in µs since 2000-01-01 (datum.TimeOf converts). It is a
	// hint: rows outside are filtered again.
	AppendedAt Span
	// Descending reverses the order of entry_id.
	Descending bool
	// Arrange sorts the pending rows, which the transaction has inserted but not committed (see Pending). It returns
	// how many of them come before the committed rows. If Arrange is nil, the pending rows follow the end of the log.
	Arrange func(pending [][]datum.Value) (before int)
	// Limit is the number of rows after which the reader will stop, or 0 if that is unknown. It is a hint. Rows
	// outside of AppendedAt do not count towards the limit.
	Limit int64
	// Columns says which columns the reader will look at. The relation may leave the other columns null, except
	// entry_id, which error messages need. If Columns is nil, the reader looks at all columns.
	Columns []bool
	// Needed says which of the Columns affect the result. The others are only passed through to the client. Nil means
	// the same as Columns.
	Needed []bool
	// Prefilters lists conditions of the reader, which will look at no row that fails one of them. They are a hint,
	// since the reader filters the rows again.
	Prefilters []Prefilter
	// Keys are the values of indexed columns, for an Indexed relation. They are a hint, too.
	Keys []IndexKey
	// Lookups are conditions for a Searchable relation. Every row that the reader needs satisfies all of them. They
	// are a hint.
	Lookups []Lookup
	// Cutoff returns an additional Lookup, which gets stricter as the reader sees more rows. It may be nil.
	Cutoff func() Lookup
	// CutoffAfter is the number of rows after which Cutoff is likely to exclude all remaining rows, or 0 if that is
	// not known.
	CutoffAfter int
	// Versions bounds the version if Keys has a single value of the relation's Key. It is a hint, too; nil is no bound.
	Versions *Span
	// FirstName is the lowest name that the reader will look at, if the relation is ByName. It is a hint, too.
	FirstName string
	// Follow makes the scan wait for new entries at the end of the stream, until ctx is done.
	Follow bool
	// AsksEarlier says that the reader of a Follow scan filters by entry_id or time, and so expects entries that
	// already exist. If such a scan has no first entry, it would begin after those entries, so it fails unless the
	// stream is empty.
	AsksEarlier bool
	// Continues says that this scan reads a later range of a tail, which may start beyond the stream's end.
	Continues bool
	// Returned says that each row which passes the reader's conditions goes to the statement's result before the scan
	// continues. It is false if the rows are aggregated or sorted.
	Returned bool
}

// Uses reports whether the reader looks at a column.
func (s *ScanSpec) Uses(column int) bool { return s.Columns == nil || s.Columns[column] }

// Needs reports whether a column affects the result, and is not only passed through to the client.
func (s *ScanSpec) Needs(column int) bool {
	if s.Needed == nil {
		return s.Uses(column)
	}
	return s.Needed[column]
}

// IndexKey says that the reader will look only at rows whose column has one of some values.
type IndexKey struct {
	Column int
	Values []datum.Value
	// Inferred says that the planner has derived the values from other conditions. A shorter list of values may later
	// replace them.
	Inferred bool
}
