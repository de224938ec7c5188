package relation

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
)

// Index is an index that CREATE INDEX has made, or that is derived from a unique key. An index on several columns is
// represented by consecutive Index values with the same name, one for each column.
type Index struct {
	ID           uint32
	Name         string
	Method       string      // as in pg_am
	Value, Where string      // as SQL; Where is "" unless the index is partial
	Order        state.Order // as declared; the catalogs show it, but queries ignore it
	Comment      string
	IndexedValue

	// Hashes says that the index finds equal values, and Ranks says that it finds ranges. Sorted says that it finds
	// ranges even if the values are scattered along the log, and that it can list its lowest and highest values.
	Hashes, Ranks, Sorted bool
	Fingerprint           uint64
	// Invalid is the reason why the index's expressions no longer fit the stream's columns, or nil. An invalid index
	// finds nothing.
	Invalid error
}

// IsDerived reports whether the index was created automatically, to find ranges of Desc.Key. Such an index has the
// key's name, and the catalogs show only the key.
func (x *Index) IsDerived() bool { return x.ID == 0 }

// CreatedIndexes returns the indexes without the derived one, which comes last.
func (d *Desc) CreatedIndexes() []Index {
	if last := len(d.Indexes) - 1; last >= 0 && d.Indexes[last].IsDerived() {
		return d.Indexes[:last]
	}
	return d.Indexes
}

// IndexedValue is what the planner knows of the expressions of an index.
type IndexedValue struct {
	Type   datum.OID
	Column int    // if the value is a plain column; otherwise -1
	Used   []bool // the columns that the value and the conditions read
	// Signature is a canonical text of the indexed expression, which does not depend on the names of its columns.
	// Conditions holds the signatures of the conditions in the index's WHERE.
	Signature  string
	Conditions []string
}

// Searchable is implemented by a relation that takes a Lookup.
type Searchable interface {
	// TakesLookups reports whether a scan that starts now would use a Lookup.
	TakesLookups() bool
	// IndexBytes returns the size of one of its indexes on this node.
	IndexBytes(*Index) int64
}

// Lookup describes a set of rows in terms that indexes can answer. The zero value includes all rows.
type Lookup struct {
	Kind  LookupKind
	Parts []Lookup // of LookupAll and LookupAny
	Span  Span     // of LookupEntries and LookupTimes

	Index     *Index        // of LookupEqual, LookupRange, LookupNull and LookupReach
	Values    []datum.Value // of LookupKey and LookupEqual
	Low, High datum.Value   // of LookupRange; a bound is included unless Exclusive is set, and null is no bound
	Exclusive bool          // of LookupRange: the values Low and High themselves are not needed
	OrNull    bool          // of LookupRange: nulls are needed too
	Reach     Reach         // of LookupReach
}

// First names the first rows in the order of a sorted index.
type First struct {
	Index      *Index
	Count      int
	Greatest   bool // the order begins with the greatest value
	NullsFirst bool
	Filtered   bool // the scan may drop some of the first entries
}

// Reach is a range of an index's values, from the start of an order up to a limit. It is an interface because the
// index stores only a part of each value, and so cannot return the limit as a value.
type Reach interface {
	// Has reports whether a value, which may be null, is within the limit. If it is, so are all values that precede it
	// in the order.
	Has(datum.Value) bool
}

// LookupKind says which fields of a Lookup count.
type LookupKind uint8

const (
	LookupAll LookupKind = iota
	LookupAny
	LookupEntries
	LookupTimes
	LookupKey
	LookupEqual
	LookupRange
	LookupNull
	LookupReach
)

// KeyLeads reports whether a scan for specific keys must use the key's index alone. That holds for a tail, which
// shares one reader with all other followers of keys. It also holds for a scan that reads versions, which must see
// where each key's history begins.
func (s *ScanSpec) KeyLeads(key *Key) bool {
	return s.Follow || key.Version > 0 && (s.Columns == nil || s.Columns[key.Version])
}
