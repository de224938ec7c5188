package state

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/internal/pgname"
)

// Labels are the parts of a definition that tools read back, but that affect no row: comments, the sort order of an
// index's columns, and the names of keys, checks and counters. So Extends ignores labels, but Equal compares them.
//
// Comments, sort orders and the stored name of a counter need Version14, and so does any change of a name. A
// definition without these is encoded exactly as in earlier versions, because entries contain checksums of the
// encoding.

// Order is how a column of an index was declared. The zero value is ASC NULLS LAST. An index serves both directions anyway.
type Order struct {
	Descending bool `json:",omitempty"`
	NullsFirst bool `json:",omitempty"`
}

// Suffix returns the words that follow the column in SQL, each after a space. Like PostgreSQL, it leaves out the defaults.
func (o Order) Suffix() string {
	switch o {
	case Order{Descending: true, NullsFirst: true}:
		return " DESC"
	case Order{Descending: true}:
		return " DESC NULLS LAST"
	case Order{NullsFirst: true}:
		return " NULLS FIRST"
	}
	return ""
}

// OrderOf returns the sort order of the key's column number i, counting from 0.
func (k UniqueKey) OrderOf(i int) Order {
	if k.Orders == nil {
		return Order{}
	}
	return k.Orders[i]
}

// CommentsMax limits the total bytes of the comments in a Schema. The same limit applies to the comments in Indexes.
const CommentsMax = 1 << 18

// HasLabels reports whether s has labels that need Version14. s may be nil.
func (s *Schema) HasLabels() bool {
	return s != nil && (s.Comment != "" || (s.Counter != nil && s.Counter.Name != "") ||
		slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Comment != "" }) ||
		slices.ContainsFunc(s.Keys, func(k UniqueKey) bool { return k.Comment != "" || k.Orders != nil }))
}

// HasLabels reports whether one of the indexes has labels that need Version14.
func (list Indexes) HasLabels() bool { return slices.ContainsFunc(list, Index.hasLabels) }

func (x Index) hasLabels() bool { return x.Order != Order{} || x.Comment != "" }

// OwnKeyName returns the name of the constraint on Schema.Key, or "" if that key is not unique. stream is the
// stream's name, from which the default name is derived.
func (s *Schema) OwnKeyName(stream string) string {
	switch {
	case !s.IsUnique():
		return ""
	case s.Unique == PrimaryKey:
		return cmp.Or(s.KeyName, pgname.PrimaryKey(stream))
	}
	return cmp.Or(s.KeyName, pgname.Unique(stream, s.Columns[s.Key-1].Name))
}

// NameOwnKey names the constraint on Schema.Key. It stores the name only if that is not the default one.
func (s *Schema) NameOwnKey(table, name string) {
	s.KeyName = ""
	if name != s.OwnKeyName(table) {
		s.KeyName = name
	}
}

// NameCounter names the counter's sequence. It stores the name only if that is not the default one. s must have a
// counter.
func (s *Schema) NameCounter(table, name string) {
	s.Counter = new(*s.Counter)
	s.Counter.Name = ""
	if name != s.SequenceName(table) {
		s.Counter.Name = name
	}
}

// keepNames adjusts a table's new schema when the table or one of its columns is renamed. The default names of the key
// and the counter are derived from those names, so keepNames stores their old names to keep them. A counter that
// shares its name with another counter gets its default name instead, since a rename is the only way to tell the two
// apart.
func (s *Snapshot) keepNames(old *Desc, table string, next *Schema) *Schema {
	if s.cluster < Version14 || !next.IsTable() {
		return next
	}
	next = next.clone()
	next.NameOwnKey(table, old.Schema.OwnKeyName(old.Name))
	if counter := old.Schema.SequenceName(old.Name); len(s.WithSequence(counter)) == 1 {
		next.NameCounter(table, counter)
	}
	return next
}

// RewindLabels gives s the labels of an earlier schema, which s extends. Changes of labels have no timestamps, so
// they cannot be rewound more precisely. If that leaves a later key or check with a duplicate name, a number is
// appended to that name.
func (s *Schema) RewindLabels(earlier *Schema) {
	s.KeyName, s.Comment, s.Counter = earlier.KeyName, earlier.Comment, earlier.Counter
	for i := range min(len(s.Columns), len(earlier.Columns)) {
		s.Columns[i].Comment = earlier.Columns[i].Comment
	}
	for i := range s.Checks {
		if c, older := &s.Checks[i], (Schema{Checks: s.Checks[:i]}); i < len(earlier.Checks) {
			c.Name = earlier.Checks[i].Name
		} else if !c.Dropped {
			c.Name = FreeName(c.Name, func(name string) bool { return older.CheckIndex(name) >= 0 })
		}
	}
	for i := range s.Keys {
		if k, older := &s.Keys[i], s.Keys[:i]; i < len(earlier.Keys) {
			k.Name, k.Comment = earlier.Keys[i].Name, earlier.Keys[i].Comment
		} else if !k.Dropped {
			k.Name = FreeName(k.Name, func(name string) bool { return hasKeyNamed(older, name) })
		}
	}
}

// checkLabels is the part of Check that validates the labels.
func (s *Schema) checkLabels() error {
	comments := []string{s.Comment}
	for _, c := range s.Columns {
		comments = append(comments, c.Comment)
	}
	for _, k := range s.Keys {
		if k.Orders != nil && len(k.Orders) != len(k.Columns) {
			return Invalid("A unique key does not have one order for each column.", "")
		}
		comments = append(comments, k.Comment)
	}
	if s.Counter != nil && s.Counter.Name != "" && CheckName(s.Counter.Name) != nil {
		return Invalid("The name of the counter is not valid.", "")
	}
	return checkComments(comments, "a stream, its columns and its unique indexes")
}

// CheckComment returns an error unless text is valid as the comment of an object.
func CheckComment(text string) error { return checkComments([]string{text}, "an object") }

func checkComments(comments []string, on string) error {
	size := 0
	for _, text := range comments {
		if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
			return Invalid("A comment is not valid UTF-8 text.", "")
		}
		size += len(text)
	}
	return ListError{"bytes in the comments on " + on, CommentsMax, "Use shorter comments."}.check(size)
}

func (c *coder) labels(s *Schema) {
	c.string(&s.Comment)
	for i := range s.Columns {
		c.string(&s.Columns[i].Comment)
	}
	if s.Counter != nil {
		c.string(&s.Counter.Name)
	}
	for i := range s.Keys {
		k := &s.Keys[i]
		c.string(&k.Comment)
		repeated(c, &k.Orders, 2, c.order)
		c.require(k.Orders == nil || len(k.Orders) == len(k.Columns))
	}
}

func (c *coder) order(o *Order) {
	c.bool(&o.Descending)
	c.bool(&o.NullsFirst)
}
