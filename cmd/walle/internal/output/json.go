package output

import (
	"bytes"
	"encoding/json"

	"github.com/walle-log/walle/cmd/walle/internal/row"
)

// Object prints a value as a line of JSON.
func (p Printer) Object(value any) error {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return err
	}
	_, err := p.Out.Write(row.EscapeControls(encoded.Bytes()))
	return err
}

// Record is a row of a query, as a command shows it.
type Record row.Row

// MarshalJSON returns an object with the columns in their order.
func (r Record) MarshalJSON() ([]byte, error) { return row.Row(r).MarshalJSON() }

// Columns returns the head of a table of such records.
func (r Record) Columns() []Column {
	columns := make([]Column, len(r.Fields))
	for i, f := range r.Fields {
		columns[i] = Column{Title: f.Name, Right: row.IsNumber(f.DataTypeOID)}
	}
	return columns
}

// Cells returns the values. A null is empty, as in psql.
func (r Record) Cells() []Cell {
	cells := make([]Cell, len(r.Values))
	for i, value := range r.Values {
		cells[i].Text = string(value)
	}
	return cells
}
