package relation

import (
	"iter"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
)

// Column is a column of a relation.
type Column struct {
	Name    string
	Type    datum.OID
	NotNull bool
	// Modifier is the modifier of the type plus one, so that zero means none.
	Modifier int32
	Default  string // as SQL; "" if there is none
	Computed bool   // Default is evaluated for each row
	Internal bool   // no * includes the column, not even the * of a tail
	Added    bool   // ADD COLUMN has made it, so older rows lack it
	Comment  string
}

// Typmod is the modifier of the column's type, -1 if it has none.
func (c *Column) Typmod() int32 { return c.Modifier - 1 }

// Kind is pg_class.relkind.
type Kind byte

const (
	KindTable Kind = 'r' // streams
	KindView  Kind = 'v' // system relations
	KindIndex Kind = 'i' // in the catalogs only

	KindSequence Kind = 'S' // the Counter of a table, or else the numbers of a stream's entries
)

// Desc describes a relation. It does not change while a plan refers to it.
type Desc struct {
	Schema  string
	Name    string
	OID     datum.OID
	Kind    Kind
	Columns []Column
	Dropped []int // the numbers of the columns that were dropped, ascending
	// EntryID and AppendedAt are the indices of the columns on which the relation is ordered
	// and can be bounded, -1 if it has none. appended_at does not decrease along entry_id.
	EntryID    int
	AppendedAt int
	Access     rights.Access // of a stream
	Key        *Key          // of a stream; nil if it has none
	Indexes    []Index       // of a stream
	Method     string        // of an index, as in pg_am
	Comment    string        // of a stream or an index
	Shared     bool          // a stream that takes appends from every session
	// ByName says that the first column is a text, and that every scan returns the rows in the order of that column.
	ByName bool

	// Hidden is the number of leading Columns that a query must name to get them, like PostgreSQL's ctid: entry_id, term,
	// appended_at, and any version. It is 0 unless the stream is a table.
	Hidden int
	// Exposed is the number of hidden columns, counted from the last one, that this client sees anyway. The client
	// sees these columns in the catalogs. It also sees them in *, wherever they do not change which rows a query
	// returns.
	Exposed int
	Counter *Counter // of a table; nil if it has none
	Checks  []Check  // of a stream
	// Further lists a table's unique keys other than Key. Each has an Index of the same name.
	Further []FurtherKey
}

// FurtherKey is a unique key of a table other than its Key. It may have several columns.
type FurtherKey struct {
	Name       string
	Columns    []int
	Constraint bool // false for CREATE UNIQUE INDEX
	Primary    bool
	NotValid   bool // existing rows may violate it
	Building   bool // it is still being built, so new rows may violate it too

	Orders  []state.Order // one for each column, or nil
	Comment string
}

// Comments yields the comments on d and on its columns, each with the attnum of its column. The comment on d itself
// has attnum 0.
func (d *Desc) Comments() iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		if d.Comment != "" && !yield(0, d.Comment) {
			return
		}
		for i := range d.Columns {
			if comment := d.Columns[i].Comment; comment != "" && !yield(d.Attnum(i), comment) {
				return
			}
		}
	}
}

// PrimaryColumns returns the columns of the declared PRIMARY KEY, or nil if the rows need not satisfy one.
func (d *Desc) PrimaryColumns() []int {
	if d.Key != nil && d.Key.Primary {
		return []int{d.Key.Column}
	}
	for _, k := range d.Further {
		if k.Primary && !k.NotValid {
			return k.Columns
		}
	}
	return nil
}

// Counter numbers the rows of a table: its column is serial, or an identity. It counts up by one, as far as the column's
// type allows. The column's Default is empty.
type Counter struct {
	Column   int
	Identity byte // as pg_attribute.attidentity: 'a', 'd', or 0 for serial
	Start    int64
	Name     string // of its sequence, unless that has the default name
}

// Check is a CHECK constraint.
type Check struct {
	Name      string
	Condition string // as SQL, without the parentheses of CHECK (…)
	Columns   []int
	NotValid  bool // rows that are older than the check may violate it
}

// IsTable reports whether d is a stream that CREATE TABLE has made.
func (d *Desc) IsTable() bool { return d.Hidden > 0 }

// Unlisted returns the number of leading Columns that the client finds neither in the catalogs nor in *.
func (d *Desc) Unlisted() int { return d.Hidden - d.Exposed }

// IsListedAsTable is like IsTable, but returns false if the client sees tables as streams.
func (d *Desc) IsListedAsTable() bool { return d.Unlisted() > 0 }

// IsDeclared reports whether the stream's owner has declared a column. It returns false for a lone column data bytea
// NOT NULL, which looks the same as the default column.
func (d *Desc) IsDeclared(column int) bool {
	return d.AppendedAt >= 0 && column > d.AppendedAt && !slices.Equal(d.Columns[d.AppendedAt+1:], DataColumns)
}

// Key is the indexed column of a stream.
type Key struct {
	Column int
	// Version is the column that counts the entries of each key, and so rises along entry_id; 0 if there is none.
	Version int
	Unique  bool
	Primary bool   // it is Unique, and was declared as PRIMARY KEY
	Name    string // of the constraint, unless it has the default name
}

// SystemDesc makes the description of a relation in schema walle.
func SystemDesc(name string, oid datum.OID, columns ...Column) *Desc {
	return &Desc{Schema: "walle", Name: name, OID: oid, Kind: KindView, Columns: columns,
		EntryID: -1, AppendedAt: -1}
}

// entryColumns are the first columns of every stream.
var entryColumns = []Column{
	{Name: "entry_id", Type: datum.Int8OID, NotNull: true},
	{Name: "term", Type: datum.Int8OID, NotNull: true},
	{Name: "appended_at", Type: datum.TimestamptzOID, NotNull: true},
}

// DataColumns follow entryColumns in a stream that has no declared columns.
var DataColumns = []Column{{Name: "data", Type: datum.ByteaOID, NotNull: true}}

// StreamDesc makes the description of a stream's relation. Without declared columns it has DataColumns.
func StreamDesc(name string, oid datum.OID, declared ...Column) *Desc {
	if len(declared) == 0 {
		declared = DataColumns
	}
	return &Desc{Schema: "public", Name: name, OID: oid, Kind: KindTable,
		Columns: slices.Concat(entryColumns, declared), EntryID: 0, AppendedAt: 2}
}
