package output

import "cmp"

// Property is a row of a table without a head, which describes one object.
type Property struct {
	label string
	value Cell
}

// Labeled returns a property.
func Labeled(label string, value Cell) Property { return Property{label, value} }

// Columns returns two columns without titles.
func (Property) Columns() []Column { return make([]Column, 2) }

// Cells returns the label and the value.
func (p Property) Cells() []Cell { return []Cell{Bold.Cell(p.label), p.value} }

// Section prints an empty line and a table, unless there are no rows.
func Section[R Row](p Printer, rows []R) error {
	if len(rows) == 0 {
		return nil
	}
	return cmp.Or(p.Line(Plain, ""), Rows(p, rows))
}
