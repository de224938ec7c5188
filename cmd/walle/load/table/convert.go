package table

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/query/datum"
)

// maxRow is the size of the largest entry. A row takes fewer bytes in the stream than in COPY's format, so a row within
// this limit always fits.
const maxRow = 16 << 20

// Converter converts one file into rows.
//
// A file can be read twice: first by Survey and then by Rows. A single pass would often have to fail. For example,
// 01/02/2024 in line 2 is ambiguous until 13/02/2024 in a later line shows that the day comes first.
type Converter struct {
	columns   []Column
	options   Options
	notations []notation // by column, as Survey has found them
	bareNulls bool       // also found by Survey; see file.bareNulls
	surveyed  bool       // Survey has seen the whole file, and no doubt is left
}

func NewConverter(columns []Column, o Options) *Converter {
	return &Converter{columns: columns, options: o}
}

// NewLenientConverter returns a Converter that takes rows with any of the columns, and any other fields.
func NewLenientConverter(columns []Column, o Options) *Converter {
	columns, o.IgnoreUnknown = slices.Clone(columns), true
	for i := range columns {
		columns[i].Generated, columns[i].NotNull = false, false
	}
	return NewConverter(columns, o)
}

// Survey is a first pass over the file, which lets a late value decide how an earlier one is read. It calls yield like
// Rows, but those rows must not be used. If undecided is true, Survey has skipped ambiguous values, and only Rows can
// tell whether they are valid.
func (c *Converter) Survey(source Source, yield func([]byte) bool) (undecided bool, err error) {
	p := c.newPass()
	p.surveying = true
	err = p.run(source, yield)
	if err == nil {
		err = p.file.checkDoubts()
	}
	c.surveyed = err == nil
	c.notations, c.bareNulls = nil, p.file != nil && p.file.bareNulls
	for _, t := range p.columns {
		c.notations = append(c.notations, t.notation)
	}
	return p.undecided || c.bareNulls && p.file.toldQuotedNull, err
}

// ErrStopped means that the consumer needs no more rows.
var ErrStopped = errors.New("stopped")

// Rows calls yield with each row until yield returns false. A row is valid only during the call. Several calls may run
// at the same time.
func (c *Converter) Rows(source Source, yield func(row []byte) bool) error {
	return c.newPass().run(source, yield)
}

// pass reads a file once.
type pass struct {
	options    Options
	columns    []target
	names      *names
	omitted    *names // Options.Omitted
	bareNulls  bool
	local, utc calendar
	farYear    int   // the first year that is too far ahead for two digits
	farDay     int64 // the first day of farYear
	surveying  bool
	surveyed   bool
	undecided  bool // a survey has met a value that it could not read yet

	file *file
	line int // of the current record
	// The current record's number. The header counts as a record, and one line of JSON may hold several.
	record   int
	indexes  []int    // the column index of each cell of the current record
	values   [][]byte // the values of the current record, by column
	buf, row []byte
}

// target is a column, and what is known of it in one file.
type target struct {
	Column
	element  datum.OID // of an array
	verbatim bool      // spaces around a value are part of it, and a value may be empty
	notation notation

	field         string // the name of its field in the last record that had one
	seenIn        int    // the number of the last record that had a field for this column
	exactIn       int    // the number of the last record that had a field with exactly this column's name
	toldNotation  bool
	dayBeforeYear bool // see namedMonth
}

func (t *target) integer() bool { return datum.IsInteger(t.Type) }

func (c *Converter) newPass() *pass {
	o := c.options
	p := &pass{options: o, names: newNames(), omitted: newNames(), bareNulls: c.bareNulls, surveyed: c.surveyed,
		local: newCalendar(o.Zone), utc: newCalendar(nil), values: make([][]byte, len(c.columns)), buf: make([]byte, 0, 1024)}
	p.farYear = time.Now().Year() + yearsAhead + 1
	p.farDay = datum.DayNumber(p.farYear, 1, 1)
	for i, column := range c.columns {
		t := target{Column: column, element: datum.ElemType(column.Type)}
		switch typ := column.Type; {
		case t.integer(), typ == datum.NumericOID, typ == datum.Float4OID, typ == datum.Float8OID:
			t.notation = notation{kind: numbers, possible: cmp.Or(o.Decimal, numbers.all)}
		case datum.IsMoment(cmp.Or(t.element, typ)):
			t.notation = notation{kind: dates, possible: cmp.Or(o.DateOrder, dates.all)}
		default:
			t.verbatim = datum.Category(typ) == 'S' || typ == datum.ByteaOID || typ == datum.CharOID
		}
		if c.notations != nil {
			t.notation = c.notations[i]
		}
		p.columns = append(p.columns, t)
		p.names.add(column.Name)
	}
	for _, name := range o.Omitted {
		p.omitted.add(name)
	}
	return p
}

func (p *pass) run(source Source, yield func(row []byte) bool) error {
	if err := p.open(source); err != nil {
		return err
	}
	for {
		r, err := p.file.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = p.convert(r)
			if err != nil && p.file.elements != nil { // the whole file may be one line
				err = fmt.Errorf("object %d, %w", p.record, err)
			}
		}
		if err == nil && !p.surveying && !p.surveyed { // without a survey, no later line can resolve an ambiguity
			err = p.file.checkDoubts()
		}
		if err != nil {
			return err
		}
		if !yield(p.row) {
			return ErrStopped
		}
	}
}

func (p *pass) open(source Source) (err error) {
	documents := len(p.columns) == 1 && isJSON(p.columns[0].Type) && p.options.Objects != AsRows
	if p.file, err = open(source, p.options, p.names, documents); err != nil {
		return err
	}
	f, only := p.file, p.columns[0]
	f.bareNulls = p.bareNulls
	f.isBytea = func(field string) bool {
		i := p.names.find(field)
		return i >= 0 && p.columns[i].Type == datum.ByteaOID
	}
	if f.Format == JSONLines && documents {
		if isRow, err := f.isRow(p.names); err != nil {
			return err
		} else if !isRow {
			f.Format = Lines
		}
	}
	switch {
	case f.Format == Lines && len(p.columns) > 1:
		return errors.New("--format lines needs a stream with a single column")
	case f.Format == Lines:
		f.header = []string{only.Name}
		if only.verbatim {
			f.readVerbatim(only.Type == datum.ByteaOID)
		}
	case f.Format == Delimited:
		return p.checkHeader()
	}
	return nil
}

// checkHeader matches the fields with the columns, so that an error names the header's line.
func (p *pass) checkHeader() error {
	p.line, p.record = p.file.headerAt, 1
	header := p.file.headerRecord()
	if err := p.match(header.cells); err != nil {
		return err
	}
	for k, c := range header.cells {
		if p.indexes[k] == noColumn {
			p.file.say(fmt.Sprintf("field %q has no column, and is left out", c.name))
		}
	}
	for i := range p.columns {
		switch t := &p.columns[i]; {
		case t.seenIn == p.record:
		case t.NotNull && t.Default == nil:
			return cellError(p.line, t.Name, errors.New("the header does not name it, and it cannot be null"))
		default:
			p.file.say(fmt.Sprintf("column %q is not in the file. It gets its default, or null", t.Name))
		}
	}
	return nil
}

// match sets p.indexes for the cells of the current record. A cell that is left out gets noColumn.
func (p *pass) match(cells []cell) (err error) {
	p.indexes = p.indexes[:0]
	for _, c := range cells {
		i := p.names.find(c.name)
		if i >= 0 && c.name == p.columns[i].Name {
			p.columns[i].exactIn = p.record
		}
		p.indexes = append(p.indexes, i)
	}
	for k := 0; k < len(cells) && err == nil; k++ {
		p.indexes[k], err = p.columnOf(cells[k].name, p.indexes[k])
	}
	return err
}

// columnOf checks the index i, which names.find has returned for a field of the current record. It returns the column
// to use.
func (p *pass) columnOf(field string, i int) (int, error) {
	// A field is displaced if another field has the column's exact name. For example, "id" displaces "_id".
	displaced := i >= 0 && p.columns[i].exactIn == p.record && field != p.columns[i].Name
	switch {
	case i == noColumn && p.omitted.has(field):
		return i, cellError(p.line, field, errors.New("the first rows lack it, so it is generated. Load the rows with it separately"))
	case (i == noColumn || displaced) && p.options.IgnoreUnknown:
		return noColumn, nil
	case displaced:
		name := p.columns[i].Name
		return i, fmt.Errorf("%w. --ignore-unknown leaves out %q", errSameColumn(p.line, name, field, name), field)
	case i == noColumn:
		return i, cellError(p.line, field, fmt.Errorf("the stream has no such column, only %s. "+
			"--ignore-unknown leaves the field out", p.names))
	case i == severalColumns:
		return i, cellError(p.line, field, errors.New("several columns have such a name. Spell it exactly"))
	}
	t := &p.columns[i]
	if t.seenIn == p.record {
		return i, errSameColumn(p.line, t.field, field, t.Name)
	}
	if t.field != field && t.field != "" && affixes(t.field) != affixes(field) {
		return i, cellError(p.line, t.Name, fmt.Errorf("it would get the values of both %q and %q. Rename one of the keys, "+
			"or give each a column with exactly its name", t.field, field))
	}
	t.field, t.seenIn = field, p.record
	return i, nil
}

// convert converts a record, and stores the result in p.row.
func (p *pass) convert(r record) error {
	p.line, p.buf = r.line, borrowed.Reuse(p.buf)
	p.record++
	for i := range p.columns {
		p.values[i] = p.columns[i].Default
	}
	err := p.match(r.cells)
	if err != nil {
		return err
	}
	for k, from := range r.cells {
		i := p.indexes[k]
		if i == noColumn {
			p.leaveOut(from)
			continue
		}
		if p.values[i], err = p.convertCell(&p.columns[i], from); err != nil {
			return cellError(r.line, p.columns[i].Name, err)
		}
	}
	for i := range p.columns {
		switch t := &p.columns[i]; {
		case t.Generated && t.seenIn != p.record:
			return cellError(r.line, t.Name, errors.New("other rows give it, so it is not generated. Load the rows without it separately"))
		case t.NotNull && p.values[i] == nil:
			return cellError(r.line, t.Name, errors.New("it has no value, and cannot be null"))
		}
	}
	if p.row = appendRow(borrowed.Reuse(p.row), p.values, p.columns); len(p.row) > maxRow {
		return lineError(r.line, "an entry cannot have more than 16 MiB")
	}
	return nil
}

// leaveOut accounts for a cell without a column. For a delimited file, checkHeader has named its field.
func (p *pass) leaveOut(c cell) {
	if !c.null && p.file.tally.leaveOut(shown(c.name)) && c.json != nil {
		p.file.say(fmt.Sprintf("line %d: key %s has no column, and is left out", p.line, shown(c.name)))
	}
}

// convertCell returns the binary form of a cell, which is valid until the next record.
func (p *pass) convertCell(column *target, from cell) ([]byte, error) {
	if err := from.read(column.Type); err != nil {
		return nil, err
	}
	mayBeEmpty := column.verbatim || from.json != nil && isJSON(column.Type)
	switch {
	case from.null && from.quoted && from.text == "" && column.NotNull && mayBeEmpty:
	case from.null, !mayBeEmpty && isBlank(from.text):
		return nil, nil
	}
	buf, err := p.appendValue(p.buf, column, from)
	if err == errUndecided {
		p.undecided = true
		return []byte{}, nil
	}
	// A quoted null word that is no valid value of the type must mean null.
	if err != nil && !mayBeEmpty && slices.Contains(p.options.Null, from.text) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	value := slices.Clip(buf[len(p.buf):])
	p.buf = buf
	if column.Counter {
		p.file.tally.noteCounter(value)
	}
	if column.Key && len(value) > state.KeyMax {
		return nil, fmt.Errorf("a key cannot have more than %d bytes", state.KeyMax)
	}
	return value, nil
}
