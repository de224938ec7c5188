package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/walle-log/walle/internal/row"
)

// TagSize is the size of Column.Tag in a row. The field of a column that ADD COLUMN has added begins with that tag.
// Unless the value is null, a marker byte and the value follow.
const TagSize = 4

// Value returns the bytes of the value in a field of c, or nil for null. docs/internals/rows.md has the format.
func (c *Column) Value(field []byte) []byte {
	switch {
	case c.Tag == 0:
		return field
	case len(field) < TagSize || binary.BigEndian.Uint32(field) != c.Tag:
		return c.Missing()
	case len(field) == TagSize:
		return nil
	}
	return field[TagSize+1:]
}

// Missing returns the value of an added column in a row that lacks it: the default with which it was added.
func (c *Column) Missing() []byte {
	if len(c.Former) > 0 {
		return c.Former[0].Default
	}
	return c.Default
}

// IsNull reports whether a row is null in the column with the given index.
func (s *Schema) IsNull(data []byte, column int) bool {
	field, _ := row.Field(data, column)
	return s.Columns[column].Value(field) == nil
}

// Repeats reports whether a stored row and a retried row may come from the same INSERT, under any of the schemas that
// the stream has had.
//
// given is the set of columns for which the statement gave values. The zero Set stands for all columns, because older
// nodes do not send the set. Dropped columns are ignored. For a column that is not given, stored may have any of the
// column's past defaults, or any value at all if the default is generated.
func (s *Schema) Repeats(stored, retry []byte, given row.Set) bool {
	if same := bytes.Equal(stored, retry); same || !(s.IsRedefined() || s.HasRules()) {
		return same
	}
	for i := range s.Columns {
		var first, again []byte
		var err error
		if first, stored, err = row.Cut(stored); err != nil {
			return false
		}
		if again, retry, err = row.Cut(retry); err != nil {
			return false
		}
		switch c := &s.Columns[i]; {
		case c.Dropped, c.sameValue(c.Value(first), c.Value(again)):
		case given == "", given.Has(i), !s.isCounted(i) && !c.hasHadDefault(c.Value(first)):
			return false
		}
	}
	return bytes.Equal(stored, retry)
}

func (c *Column) hasHadDefault(value []byte) bool {
	has := func(d Definition) bool { return d.IsComputed() || sameField(d.Default, value) }
	return has(c.Current()) || slices.ContainsFunc(c.Former, has)
}

// sameValue compares two values byte for byte, with one exception. A numeric(10,2) column stores 1.5 as 1.50, but
// stores it as 1.5 once the column has lost its modifier. These two values differ only in the scale in their headers,
// and count as equal.
func (c *Column) sameValue(a, b []byte) bool {
	const numericOID, scaleAt, digitsAt = 1700, 6, 8
	if c.Type == numericOID && c.Typmod < 0 && c.First().Typmod >= 0 && min(len(a), len(b)) >= digitsAt {
		return bytes.Equal(a[:scaleAt], b[:scaleAt]) && bytes.Equal(a[digitsAt:], b[digitsAt:])
	}
	return sameField(a, b)
}
