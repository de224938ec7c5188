package query

import (
	"context"

	"github.com/walle-log/walle/query/datum"
)

// carrier keeps a step that holds rows, such as a sort, from spilling early. A jsonb that is held as text is charged for
// the tree that may later be parsed from it, and that tree is many times larger than the text. So the carrier replaces
// each such jsonb with a plain string, unless the step examines its column.
type carrier struct {
	looksAt columnSet // the columns that the step examines
	held    columnSet // the columns in which a text stands in for a jsonb
	row     []Value
}

func newCarrier(looksAt columnSet) *carrier { return &carrier{looksAt: looksAt, held: columnSet{}} }

// hold returns a row as the step keeps it. The result is valid until the next call.
func (c *carrier) hold(row []Value) []Value {
	kept := row
	for i, v := range row {
		if text, ok := v.JSONText(); ok && !c.looksAt.has(i) {
			if &kept[0] == &row[0] {
				c.row = append(c.row[:0], row...)
				kept = c.row
			}
			kept[i] = datum.String(text)
			c.held.add(i)
		}
	}
	return kept
}

// carriedRows returns the rows of a step that uses a carrier, and turns the texts back into jsonb values.
type carriedRows struct {
	Rows
	of  *carrier
	row []Value
}

func (it *carriedRows) Next(ctx context.Context) bool {
	if !it.Rows.Next(ctx) {
		return false
	}
	it.row = append(it.row[:0], it.Rows.Row()...)
	for i, isHeld := range it.of.held {
		if isHeld && it.row[i].Kind() == datum.KindString {
			it.row[i] = datum.PrintedJSON(it.row[i].Str())
		}
	}
	return true
}

func (it *carriedRows) Row() []Value { return it.row }
