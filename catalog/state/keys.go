package state

import (
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/row"
)

// UniqueKey declares a further key, which is any unique key of a table other than Schema.Key. Rows store nothing
// extra for a further key. A row with a null in any of the key's columns is exempt from it. A dropped key stays in
// its Schema, as a dropped Check does.
type UniqueKey struct {
	Name    string
	Columns []int // the columns' positions in the Schema, from 1
	// Constraint is NotUnique for a key of CREATE UNIQUE INDEX, which SQL does not count as a constraint.
	Constraint Uniqueness `json:",omitempty"`
	NotValid   bool       `json:",omitempty"` // the existing rows have not all been validated
	// Building is the first state of a NotValid key: the members index it, but the sequencer does not enforce it yet.
	// It needs Version13.
	Building bool `json:",omitempty"`
	Dropped  bool `json:",omitempty"`

	Since, Until int64 `json:",omitempty"` // as in Check

	// Orders and Comment are the labels (labels.go) of a key from CREATE UNIQUE INDEX. Orders has one element for
	// each column, or is nil if all columns are ascending.
	Orders  []Order `json:",omitempty"`
	Comment string  `json:",omitempty"`
}

// Drop marks the key as dropped, and removes its comment.
func (k *UniqueKey) Drop() { k.Dropped, k.Comment = true, "" }

// Limits of the further keys of a table.
const (
	FurtherKeysMax = 16
	KeyNumberMax   = 1000 // includes the dropped ones
)

// FurtherKey is a UniqueKey together with its table's columns.
type FurtherKey struct {
	*UniqueKey
	Number int // the key's position in Schema.Keys, from 1
	schema *Schema
}

// FurtherKey returns the further key with the given number.
func (s *Schema) FurtherKey(number int) FurtherKey { return FurtherKey{&s.Keys[number-1], number, s} }

// FurtherKeys returns the keys that are not dropped, the oldest first.
func (s *Schema) FurtherKeys() (list []FurtherKey) {
	for i := 0; s != nil && i < len(s.Keys); i++ {
		if !s.Keys[i].Dropped {
			list = append(list, s.FurtherKey(i+1))
		}
	}
	return list
}

// EnforcedKeys is like FurtherKeys, but omits the keys that are Building.
func (s *Schema) EnforcedKeys() []FurtherKey {
	return slices.DeleteFunc(s.FurtherKeys(), func(k FurtherKey) bool { return k.Building })
}

// ValidKeys is like FurtherKeys, but omits the keys that are NotValid.
func (s *Schema) ValidKeys() []FurtherKey {
	return slices.DeleteFunc(s.FurtherKeys(), func(k FurtherKey) bool { return k.NotValid })
}

// HasFurtherKeys reports whether FurtherKeys would return any.
func (s *Schema) HasFurtherKeys() bool {
	return s != nil && slices.ContainsFunc(s.Keys, func(k UniqueKey) bool { return !k.Dropped })
}

// HasUniqueKey reports whether the stream's own key is unique, or the stream has a further key.
func (s *Schema) HasUniqueKey() bool { return s.IsUnique() || s.HasFurtherKeys() }

// KeyNamed finds a further key that is not dropped.
func (s *Schema) KeyNamed(name string) (FurtherKey, bool) {
	for _, k := range s.FurtherKeys() {
		if k.Name == name {
			return k, true
		}
	}
	return FurtherKey{}, false
}

// PrimaryColumns returns the positions of the columns of the declared PRIMARY KEY, from 1; nil if there is none.
func (s *Schema) PrimaryColumns() []int {
	if s.Unique == PrimaryKey {
		return []int{s.Key}
	}
	for _, k := range s.FurtherKeys() {
		if k.Constraint == PrimaryKey {
			return k.Columns
		}
	}
	return nil
}

// Column returns the key's column number i, counting from 0.
func (k FurtherKey) Column(i int) *Column { return &k.schema.Columns[k.Columns[i]-1] }

// ColumnNames returns the names of the key's columns, without quotes.
func (k FurtherKey) ColumnNames() (names []string) {
	for i := range k.Columns {
		names = append(names, k.Column(i).Name)
	}
	return names
}

// Value returns the key's value in a row. The result is itself encoded as a row, with one field for each column of
// the key. It is nil if one of those columns is null, or data is malformed. The result may use the memory of scratch.
func (k FurtherKey) Value(data, scratch []byte) []byte {
	b := row.NewBuilder(scratch[:0])
	for i, position := range k.Columns {
		field, err := row.Field(data, position-1)
		value := k.Column(i).Value(field)
		if err != nil || value == nil {
			return nil
		}
		b.Add(value)
	}
	return b.Bytes()
}

// KeyValue is a value of one of a stream's keys.
type KeyValue struct {
	Further int // the number of a further key; 0 for the stream's own
	Value   string
}

// KeyValues returns the values of all keys of a well-formed row, except for nulls.
func (s *Schema) KeyValues(data []byte) (list []KeyValue) {
	if column, keyed := s.KeyIndex(); keyed {
		value, _ := row.Field(data, column)
		list = append(list, KeyValue{Value: string(value)})
	}
	for _, k := range s.FurtherKeys() {
		if value := k.Value(data, nil); value != nil {
			list = append(list, KeyValue{k.Number, string(value)})
		}
	}
	return list
}

// Sum returns a checksum of everything in the key's definition that Value depends on.
func (k FurtherKey) Sum() uint64 {
	var text []byte
	for i, position := range k.Columns {
		text = fmt.Appendf(text, "%d ", position)
		if c := k.Column(i); c.Tag != 0 {
			text = fmt.Appendf(text, "added %d %#v ", c.Tag, c.Missing())
		}
	}
	h := fnv.New64a()
	h.Write(text)
	return h.Sum64()
}

func (k UniqueKey) fits(s *Schema) bool {
	return len(k.Columns) > 0 && !slices.ContainsFunc(k.Columns, func(position int) bool {
		return position < 1 || position == s.Version || position > len(s.Columns) || (s.Columns[position-1].Dropped && !k.Dropped)
	})
}

func (k UniqueKey) continues(old UniqueKey) bool {
	return slices.Equal(k.Columns, old.Columns) && k.Constraint == old.Constraint &&
		k.Since == old.Since && (k.Dropped || !old.Dropped) && (old.Building || !k.Building)
}

func (k UniqueKey) equal(o UniqueKey) bool {
	return k.continues(o) && k.Dropped == o.Dropped && k.NotValid == o.NotValid && k.Building == o.Building &&
		k.Name == o.Name && k.Comment == o.Comment && slices.Equal(k.Orders, o.Orders)
}

func hasKeyNamed(keys []UniqueKey, name string) bool {
	return slices.ContainsFunc(keys, func(k UniqueKey) bool { return k.Name == name && !k.Dropped })
}

// checkKeys is the part of Check that validates the further keys.
func (s *Schema) checkKeys() error {
	for i, k := range s.Keys {
		if !s.Table || !k.fits(s) || len(k.Columns) > PartsMax || !slices.Contains(uniquenesses, k.Constraint) {
			return Invalid(fmt.Sprintf("The unique key %q is not on the columns of a table.", k.Name), "")
		}
		if k.Building && !k.NotValid {
			return Invalid(fmt.Sprintf("The unique key %q is valid before it is built.", k.Name), "")
		}
		if err := CheckName(k.Name); err != nil {
			return err
		}
		if !k.Dropped && hasKeyNamed(s.Keys[:i], k.Name) {
			return Invalid(fmt.Sprintf("Two unique keys have the name %q.", k.Name), "")
		}
	}
	if err := (ListError{"further unique keys of a table", FurtherKeysMax, "Drop one."}).check(len(s.FurtherKeys())); err != nil {
		return err
	}
	return ListError{"present and former unique keys of a table", KeyNumberMax, "Create the table anew."}.check(len(s.Keys))
}

// dateKeys sets the timestamps of the keys that were added or dropped since old, as dateChecks does for checks.
func (s *Schema) dateKeys(old *Schema, now int64) {
	for i := range s.Keys {
		k := &s.Keys[i]
		if i >= len(old.Keys) {
			k.Since = max(now, old.ChangedAt()+1)
		}
		if k.Dropped && k.Until == 0 {
			k.Until = now
		}
	}
}

// RewindKeys undoes the changes of further keys that were made after t. s must be a private copy, whose columns have
// already been rewound to t.
func (s *Schema) RewindKeys(t time.Time) {
	later := s.Keys
	s.Keys = nil
	for _, k := range later {
		if k.Until > t.UnixMicro() {
			k.Dropped, k.Until = false, 0
		}
		if k.Since > t.UnixMicro() || !k.fits(s) {
			break
		}
		s.Keys = append(s.Keys, k)
	}
}

func (c *coder) keys(s *Schema) {
	repeated(c, &s.Keys, 7, func(k *UniqueKey) {
		c.key(k)
		c.require(k.fits(s))
	})
	c.require(len(s.Keys) > 0)
}

func (c *coder) key(k *UniqueKey) {
	c.string(&k.Name)
	repeated(c, &k.Columns, 1, func(position *int) { uvarint(c, position) })
	c.string((*string)(&k.Constraint))
	c.validity(k)
	c.bool(&k.Dropped)
	uvarint(c, &k.Since)
	uvarint(c, &k.Until)
}

// validity reads or writes one byte: 0 for a valid key, 1 for a key that is NotValid, and 2 for one that is also
// Building.
func (c *coder) validity(k *UniqueKey) {
	var b uint8
	if k.Building {
		b = 2
	} else if k.NotValid {
		b = 1
	}
	fixed8(c, &b)
	c.require(b <= 2)
	store(c, &k.NotValid, b > 0)
	store(c, &k.Building, b == 2)
}
