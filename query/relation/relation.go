package relation

import (
	"context"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Resolver finds the relations that the engine offers: streams (schema public) and the
// system relations (schema walle). pg_catalog and information_schema are made from what
// Relations lists.
type Resolver interface {
	// Relation returns the relation schema.name; ok is false if there is none.
	Relation(schema, name string) (rel Relation, ok bool)
	// Relations lists everything that Relation would find.
	Relations() []Relation
	// RelationByOID returns the relation that has the given OID; ok is false if there is none.
	RelationByOID(oid datum.OID) (rel Relation, ok bool)
	// Find returns the relations that have one of the given OIDs or names, or whose Index has one of them.
	Find(oids []datum.OID, names []string) []Relation
	// Databases lists the clusters of the deployment, for pg_database.
	Databases() []string
}

// CounterResolver is implemented by a Resolver whose counters may have any names.
type CounterResolver interface {
	// TablesOfCounter returns the names of the tables whose counter has the given name, including tables that the
	// session may not see.
	TablesOfCounter(name string) []string
}

// Relation is something rows can be read from.
type Relation interface {
	Desc() *Desc
	Scan(ctx context.Context, spec ScanSpec) (Rows, error)
}

// Snapshot keeps relations from changing during one execution of a statement.
type Snapshot interface {
	// View returns the relation that the statement must read in place of rel. The view implements Indexed and
	// RangeStats if rel does.
	View(rel Relation) Relation
	// Pinned is like View, but the result does not grow in a statement with a tail. If a tail follows the result and
	// names no first entry, it begins right after the pinned entries.
	Pinned(rel Relation) Relation
	// Add pins a relation that was not known when the statement began, unless the snapshot already includes the
	// relation.
	Add(ctx context.Context, rel Relation) error
	// TailPages increases whenever a tail reads a page of entries. While it stays the same, there is no need to read a
	// View again.
	TailPages() uint64
	// EntriesRead rises with each entry that a scan reads, whether or not it passes the prefilters.
	EntriesRead() int64
}

// Followed marks a stream that a snapshot needs only to tell where a tail begins.
type Followed struct{ Relation }

// Indexed is implemented by a relation that has an index on some of its columns.
type Indexed interface {
	// HasIndex reports whether a ScanSpec key for the column lets a scan avoid reading all rows.
	HasIndex(column int) bool
}

// RangeStats is implemented by a relation that can count without scanning.
type RangeStats interface {
	// CountRange returns the number of rows within entries, and the lowest and highest
	// entry_id among them if there are any.
	CountRange(ctx context.Context, entries Span) (RangeCount, error)
}

// Log is implemented by the view of a stream. A scan uses it to narrow the range of entries that the statement has
// asked for.
type Log interface {
	// MaySkip reports whether a scan may leave out entries that its reader would drop anyway.
	MaySkip(ctx context.Context, spec ScanSpec) bool
	// EntriesDuring returns the ids, within the given span of entries, whose appended_at may lie in one of the given
	// times. The caller must have called CountRange before.
	EntriesDuring(ctx context.Context, entries Span, times Spans) (Spans, error)
	// Candidates estimates how many entries a scan of some spans would read. It does not count as a read.
	Candidates(ctx context.Context, spec ScanSpec, spans []Span) int64
	// Reach guesses the range of index values in which the first rows of a scan lie. It returns nil unless reading
	// only that range would avoid most of the scan.
	Reach(ctx context.Context, spec ScanSpec, spans []Span, first First) Reach
	// EntrySize estimates the size of an entry in bytes. It does not count as a read.
	EntrySize(ctx context.Context) int
}

// Pending is implemented by a view whose last rows may have null as their entry_id, because they are not committed.
// CountRange leaves those out.
type Pending interface {
	// CountPending counts the uncommitted rows that a scan would return. Min and Max are 0 unless those rows have got
	// their ids since the snapshot was taken. The caller must have called CountRange before.
	CountPending(ctx context.Context, spec ScanSpec) (RangeCount, error)
}

// Rising is implemented by the view of a stream. It uses an index to prove that the stream's last entries have the
// greatest values of an indexed expression, as is usual for a timestamp or a counter.
type Rising interface {
	// MaybeLatest examines the last count entries of the stream. If they have the greatest values of the index x, in
	// ascending order and without ties, it returns the id of the first of them. x must support range searches
	// (Index.Ranks). If noNulls is true, it also requires that no entry has a null. It does not count as a read.
	MaybeLatest(ctx context.Context, x *Index, count int, noNulls bool) (first int64, ok bool)
}

// Verifier is implemented by a relation whose local copy this node can check, for walle.verify().
type Verifier interface {
	// Verified returns a relation with the results of the check. Each row describes a run of entries, and no run
	// crosses a multiple of border.
	Verified(border int64) Relation
	// VerifiedArchive is like Verified, but checks the archived entries, for walle.verify_archive(). Each object of
	// the archive is one run.
	VerifiedArchive() Relation
}

// Archive is implemented by a relation that can be exported with all its stored data, for walle.backup().
type Archive interface {
	// Backup returns a relation with the rows of all entries whose id is at least first, in the given backup format.
	// If local is true, it omits the rows that exist only in the archive.
	Backup(first, format int64, local bool) Relation
}

// Sized is implemented by a relation of which this node may have a copy on its disk.
type Sized interface {
	// DiskUsage estimates what the copy takes; ok is false if there is none here.
	DiskUsage() (bytes int64, ok bool, err error)
}

// RangeCount is the answer of CountRange.
type RangeCount struct {
	Count    int64
	Min, Max int64 // valid if Count > 0
	Lost     int64 // how many of the counted ids have lost their rows
}

// TableFunc makes a relation from a function that lists its rows, for system relations.
func TableFunc(desc *Desc, list func(ctx context.Context) ([][]datum.Value, error)) Relation {
	return &tableFunc{desc: desc, list: list}
}

type tableFunc struct {
	desc *Desc
	list func(ctx context.Context) ([][]datum.Value, error)
}

func (t *tableFunc) Desc() *Desc { return t.desc }

func (t *tableFunc) Scan(ctx context.Context, spec ScanSpec) (Rows, error) {
	if spec.Follow {
		return nil, pgerror.Unsupported("following %s.%s", t.desc.Schema, t.desc.Name)
	}
	rows, err := t.list(ctx)
	if err != nil {
		return nil, err
	}
	return RowsOf(rows...), nil
}
