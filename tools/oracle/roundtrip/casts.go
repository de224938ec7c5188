package roundtrip

import (
	"fmt"
	"strings"
)

// A cut is a cast to a narrower type, which drops a part of a value.
type cut struct {
	to   string
	draw generator // generates values of that type
	// The suffixes given and stored are appended to a generated text, to form the input and the value that the column
	// must then have.
	given, stored string
}

// cuts holds a cut for some column types.
var cuts = map[string]*cut{
	"timestamp":   {to: "date", draw: date, given: " 17:45:00", stored: " 00:00:00"},
	"timestamptz": {to: "date", draw: date, given: " 17:45:00+00", stored: " 00:00:00+00"},
	"numeric":     {to: "int8", draw: numbers(3, 0), given: ".25"},
	"float8":      {to: "int8", draw: numbers(3, 0), given: ".25"},
}

// cutOf returns the column's cut, or nil if it has none. A key column has none, because a cut could make two keys
// equal.
func (r *relation) cutOf(c *column) *cut {
	if c == r.keyColumn {
		return nil
	}
	return cuts[c.typ.sql]
}

func (c *cut) cell(d dice, n int) cell {
	text := c.draw(d, n)
	return cell{value(text + c.given), value(text + c.stored)}
}

// insertCut inserts parameters with narrowing casts. Each parameter has its column's type, so only the cast keeps it
// from being stored unchanged.
func insertCut(t *trip, b batch) []statement {
	return mapped(b.chunks(), func(b batch) (s statement) {
		tuples := b.tuples(func(c *column, v value) string {
			s.params = append(s.params, v)
			if cut := t.cutOf(c); cut != nil {
				s.paramTypes = append(s.paramTypes, c.typ.oid)
				return fmt.Sprintf("$%d::%s", len(s.params), cut.to)
			}
			s.paramTypes = append(s.paramTypes, 0)
			return fmt.Sprint("$", len(s.params))
		})
		s.sql = t.into(b.columns) + " VALUES " + tuples + t.returning
		return s
	})
}

// narrowerTypes maps a column type to a type that accepts the same texts, but keeps less of their value.
var narrowerTypes = map[string]string{
	"timestamp": "date", "timestamptz": "date", "float8": "float4", "numeric": "float8",
}

// insertTwice inserts one row, and uses each of its parameters a second time in WHERE, cast to a narrower type.
func insertTwice(t *trip, b batch) []statement {
	items, conditions := make([]string, len(b.columns)), []string{"true"}
	for i, c := range b.columns {
		items[i] = fmt.Sprintf("$%d::%s", i+1, c.typ.sql)
		if narrower := narrowerTypes[c.typ.sql]; narrower != "" {
			conditions = append(conditions, fmt.Sprintf("$%d::%s IS NULL", i+1, narrower))
		}
	}
	query := " SELECT " + strings.Join(items, ", ") + " WHERE " + strings.Join(conditions, " OR ")
	return t.inserting(t.into(b.columns)+query, b.rows[0]...)
}
