package state

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Index is what CREATE INDEX has defined. The catalog does not interpret its expressions. Backups store it as JSON.
//
// An index on several columns is stored as one Index for each column. These are called its parts. The parts share one
// name, and are created and dropped together.
type Index struct {
	ID   IndexID `json:"-"`
	Name string  // unique among the indexes of all streams
	// Continues marks each part after the first, from Version11 on.
	Continues bool `json:",omitempty"`
	Method    IndexMethod
	Value     Expression
	Where     Expression `json:",omitempty"` // nil unless the index is partial
	// Exempt says that the index was created before Version11, and so does not count towards any quota. Otherwise an
	// upgrade could stop the appends of its owner.
	Exempt bool `json:"-"`
	// Key is the number of the further key from which the fold has derived the index, or 0. It needs Version12.
	Key int `json:"-"`

	// Order and Comment are labels (labels.go). Only the first part has the Comment. The index of a further key has
	// neither, because its UniqueKey stores them.
	Order   Order  `json:",omitzero"`
	Comment string `json:",omitempty"`
}

// IndexID is unique among the indexes that exist, and below IndexIDs.
type IndexID uint32

// IndexMethod says what an index stores. The values are the names that SQL uses.
type IndexMethod string

const (
	Hash  IndexMethod = "hash"  // a hash of each value
	BRIN  IndexMethod = "brin"  // the least and the greatest value of each block of entries
	BTree IndexMethod = "btree" // what Hash and BRIN store, and a list of the entries sorted by value
)

// Limits of indexes.
const (
	IndexesMax    = 16      // indexes on one stream
	PartsMax      = 32      // parts in all indexes of one stream
	ExpressionMax = 2000    // the maximum size of an Expression in bytes; a column counts as one byte
	IndexIDs      = 1 << 30 // leaves two bits of an OID free
)

// Expression is SQL text in which columns are stored as numbers, so that the expression survives renames.
type Expression []Fragment

// Fragment is a piece of an Expression: some text, followed by a column unless Column is 0.
type Fragment struct {
	Text   string `json:",omitempty"`
	Column int    `json:",omitempty"` // numbered as for Schema.NameOf
}

// ColumnIndex returns the index in Schema.Columns of the fragment's column. ok is false if the fragment has no
// column, or a built-in one such as entry_id.
func (f Fragment) ColumnIndex() (i int, ok bool) {
	return f.Column - entryColumns - 1, f.Column > entryColumns
}

// Text returns an expression as SQL, with the names that its columns have in a schema.
func (e Expression) Text(s *Schema, quote func(name string) string) string {
	var b strings.Builder
	for _, f := range e {
		b.WriteString(f.Text)
		if f.Column != 0 {
			b.WriteString(quote(s.NameOf(f.Column)))
		}
	}
	return b.String()
}

// entryColumns is the number of built-in columns, such as entry_id, that precede the columns of a Schema.
const entryColumns = 3

// NameOf returns the name of a column by its number in SQL, where entry_id is 1; "" if it is dropped or never existed.
func (s *Schema) NameOf(number int) string {
	switch i := number - entryColumns - 1; {
	case number < 1:
	case i < 0:
		return reservedColumns[number-1]
	case s == nil && i == 0:
		return "data"
	case s != nil && i < len(s.Columns) && !s.Columns[i].Dropped:
		return s.Columns[i].Name
	}
	return ""
}

// Indexes lists the indexes of one stream, oldest first. The list is never changed in place.
type Indexes []Index

// Created returns a new list without the indexes of further keys.
func (list Indexes) Created() (created Indexes) {
	for _, x := range list {
		if x.Key == 0 {
			created = append(created, x)
		}
	}
	return created
}

// Grouped yields the parts of each index.
func (list Indexes) Grouped() iter.Seq[Indexes] {
	return func(yield func(Indexes) bool) {
		start := 0
		for end := 1; end <= len(list); end++ {
			if end < len(list) && list[end].Continues {
				continue
			}
			if !yield(list[start:end]) {
				return
			}
			start = end
		}
	}
}

// Fit reports whether a schema has all columns that the indexes refer to.
func (list Indexes) Fit(s *Schema) bool {
	lacks := func(f Fragment) bool { return f.Column != 0 && s.NameOf(f.Column) == "" }
	return !slices.ContainsFunc(list, func(x Index) bool {
		return slices.ContainsFunc(x.Value, lacks) || slices.ContainsFunc(x.Where, lacks)
	})
}

// Sum returns a checksum of the list.
func (list Indexes) Sum() uint64 {
	if len(list) == 0 {
		return 0
	}
	h := fnv.New64a()
	h.Write(encode(VersionNewest, func(c *coder) { c.indexes(&list) }))
	return h.Sum64()
}

// Check returns an error unless the list is a valid set of indexes for a stream.
func (list Indexes) Check() error {
	list = list.Created()
	var comments []string
	for _, x := range list {
		comments = append(comments, x.Comment)
		if err := CheckName(x.Name); err != nil {
			return err
		}
		if x.Method != Hash && x.Method != BRIN && x.Method != BTree {
			return Invalid(fmt.Sprintf("Index %q has an unknown method.", x.Name), "")
		}
		limit := ListError{"bytes in an expression of an index", ExpressionMax, "Store the value in a column, and index that."}
		if err := limit.check(max(x.Value.size(), x.Where.size())); err != nil {
			return err
		}
	}
	return cmp.Or(checkComments(comments, "the indexes of a stream"),
		ListError{"indexes on a stream", IndexesMax, "Drop one with DROP INDEX."}.check(len(slices.Collect(list.Grouped()))),
		ListError{"columns in the indexes of a stream", PartsMax, "Index each column once. A query combines indexes."}.check(len(list)))
}

func (e Expression) size() (bytes int) {
	for _, f := range e {
		bytes += len(f.Text) + 1
	}
	return bytes
}

// StreamOfIndex finds the stream that has the index with the given name.
func (s *Snapshot) StreamOfIndex(name string) (Desc, bool) { return found(s.indexNames.Get(name)) }

// StreamOfIndexID finds the stream that has the index with the given id.
func (s *Snapshot) StreamOfIndexID(id IndexID) (Desc, bool) { return found(s.indexIDs.Get(id)) }

// IndexCreated adds an index to a stream, from Version10 on. The fold assigns the index's ID.
type IndexCreated struct {
	ID    replication.StreamID
	Named string // as in StreamDropped
	Index Index
	More  Indexes // the index's other parts, from Version11 on
}

// IndexDropped removes an index, if the stream has it.
type IndexDropped struct {
	ID   replication.StreamID
	Name string // the name of the index
}

// IndexLabeled renames an index of CREATE INDEX, or changes its comment. It needs Version14.
type IndexLabeled struct {
	ID      replication.StreamID
	Name    string  // of the index
	Rename  string  // "" keeps its name
	Comment *string // nil keeps its comment
}

func (f *Fold) createIndex(c *IndexCreated) Outcome {
	old, ok := f.meant(c.ID, c.Named)
	if !ok {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	}
	if has(f.now.indexNames, c.Index.Name) {
		return Outcome{Desc: *old, Err: &api.Error{Op: "alter", Kind: api.KindExists, Name: c.Index.Name}}
	}
	parts := append(Indexes{c.Index}, c.More...)
	if !parts.Fit(old.Schema) {
		return Outcome{Desc: *old, Err: Invalid("A column of the index was dropped while the statement ran.", "")}
	}
	list := slices.Concat(old.Indexes, parts)
	if err := cmp.Or(list.Check(), f.now.checkNames("alter", old, &Desc{Name: old.Name, Indexes: parts})); err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	return f.setIndexes(*old, list)
}

func (f *Fold) dropIndex(c *IndexDropped) Outcome {
	old, ok := f.meant(c.ID, "")
	if !ok {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	}
	return f.setIndexes(*old, slices.DeleteFunc(slices.Clone(old.Indexes), func(x Index) bool { return x.Name == c.Name }))
}

func (f *Fold) labelIndex(c *IndexLabeled) Outcome {
	old, ok := f.now.StreamOfIndex(c.Name)
	if !ok || old.ID != c.ID {
		return Outcome{Err: Invalid("The index was dropped or renamed while the statement ran.", "")}
	}
	if has(f.now.indexNames, c.Rename) || has(f.now.byName, c.Rename) {
		return Outcome{Desc: old, Err: errNameTaken("alter", c.Rename)}
	}
	list := slices.Clone(old.Indexes)
	for i, x := range old.Indexes {
		if x.Name != c.Name || x.Key != 0 {
			continue
		}
		list[i].Name = cmp.Or(c.Rename, x.Name)
		if c.Comment != nil && !x.Continues {
			list[i].Comment = *c.Comment
		}
	}
	if err := list.Check(); err != nil {
		return Outcome{Desc: old, Err: err}
	}
	return f.setIndexes(old, list)
}

func (f *Fold) setIndexes(d Desc, list Indexes) Outcome {
	d.Indexes = list
	f.revise(&d)
	f.put(&d)
	return Outcome{Desc: d}
}

// listIndexes registers the indexes of a stream's new description. It removes the indexes whose columns have been
// dropped. A restored or recovered stream may have an index whose name or id another stream has taken meanwhile. Such
// an index gets a new name or id.
func (f *Fold) listIndexes(d *Desc) {
	f.unlistIndexes(d.ID)
	d.deriveIndexes()
	if d.Indexes == nil {
		return
	}
	var kept Indexes
	for parts := range d.Indexes.Grouped() {
		if !parts.Fit(d.Schema) {
			continue
		}
		name := FreeName(parts[0].Name, func(name string) bool { return has(f.now.indexNames, name) })
		f.now.indexNames.Set(name, d)
		for _, x := range parts {
			x.Name = name
			for next := f.now.firstIndexID(); x.ID == 0 || has(f.now.indexIDs, x.ID); next++ {
				x.ID = next % IndexIDs
			}
			f.now.indexIDs.Set(x.ID, d)
			kept = append(kept, x)
		}
	}
	d.Indexes = kept
}

// firstIndexID returns the id at which the search for a free index id begins. All changes of a draft have the same
// version, so a draft adds an offset. Otherwise each of its new indexes would have to search past all earlier ones.
func (s *Snapshot) firstIndexID() IndexID {
	if s.draft != nil {
		return IndexID(s.version) + IndexID(s.indexIDs.Len())
	}
	return IndexID(s.version)
}

func (f *Fold) unlistIndexes(id replication.StreamID) {
	if d, ok := f.now.byID.Get(id); ok {
		for _, x := range d.Indexes {
			f.now.indexNames.Delete(x.Name)
			f.now.indexIDs.Delete(x.ID)
		}
	}
}

// FreeName returns name if it is not taken, and otherwise name with the lowest number appended that makes it free.
func FreeName(name string, taken func(string) bool) string {
	free := name
	for n := 1; taken(free); n++ {
		number := strconv.Itoa(n)
		free = strings.ToValidUTF8(name[:min(len(name), NameMax-len(number))], "") + number
	}
	return free
}

func (ch *IndexCreated) format(c *coder) {
	uvarint(c, &ch.ID)
	c.string(&ch.Named)
	c.index(&ch.Index)
	if c.as >= Version11 {
		c.indexes(&ch.More)
	}
}

func (ch *IndexDropped) format(c *coder) {
	uvarint(c, &ch.ID)
	c.string(&ch.Name)
}

func (ch *IndexLabeled) format(c *coder) {
	uvarint(c, &ch.ID)
	c.string(&ch.Name)
	c.string(&ch.Rename)
	optional(c, &ch.Comment, c.string)
}

func (c *coder) indexes(list *Indexes) {
	if c.as >= Version10 {
		repeated(c, list, 5, c.index)
	}
}

func (c *coder) index(x *Index) {
	uvarint(c, &x.ID)
	c.string(&x.Name)
	if c.as >= Version11 {
		c.indexForm(x)
	}
	c.string((*string)(&x.Method))
	c.expression(&x.Value)
	c.expression(&x.Where)
	if c.as >= Version11 {
		c.bool(&x.Exempt)
	} else {
		store(c, &x.Exempt, true)
	}
	if c.as >= Version12 {
		uvarint(c, &x.Key)
	}
}

// indexForm reads or writes a byte with two flags, followed by the labels if there are any. As in coder.schema, the
// format does not depend on c.as.
func (c *coder) indexForm(x *Index) {
	const continues, withLabels = 1, 2
	var form byte
	if x.Continues {
		form |= continues
	}
	if x.hasLabels() {
		form |= withLabels
	}
	fixed8(c, &form)
	store(c, &x.Continues, form&continues != 0)
	if form&withLabels != 0 {
		c.order(&x.Order)
		c.string(&x.Comment)
	}
	c.require(form <= continues|withLabels && x.hasLabels() == (form&withLabels != 0))
}

func (c *coder) expression(e *Expression) {
	repeated(c, e, 2, func(f *Fragment) {
		c.string(&f.Text)
		uvarint(c, &f.Column)
	})
}
