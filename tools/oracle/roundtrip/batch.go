package roundtrip

import (
	"crypto/md5"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A wayIn is one method of appending rows, such as COPY or "walle load". Exactly one of statements and run is set.
type wayIn struct {
	name       string
	statements func(t *trip, b batch) []statement
	run        func(t *trip, b batch)

	fits    func(kind) bool               // the kinds of relation that it supports; nil means all
	gives   columnChoice                  // which columns its rows have
	carries func(*columnType) bool        // the types that it supports; nil means all
	takes   func(*columnType, value) bool // the values that it supports; nil means all
	casts   bool                          // the way applies the narrowing casts of casts.go
	// The field reads is true if the way's query reads a relation. A transaction may not read a relation after its
	// RETURNING has shown appended_at.
	reads bool
	first bool // it needs an empty relation
	limits
}

type columnChoice int

const (
	someColumns columnChoice = iota // in any order
	allColumns                      // in their order, with the counter
	oneColumn
	noColumn
)

// A batch holds rows in the form in which a wayIn has to supply them.
type batch struct {
	columns []*column
	rows    [][]value
	first   int // the index of its first row in the relation
}

func (b batch) slice(from, to int) batch { return batch{b.columns, b.rows[from:to], b.first + from} }

// chunks splits the batch into parts that are small enough for the parameters of one statement.
func (b batch) chunks() (parts []batch) {
	most := 65535 / (len(b.columns) + 1)
	for from := 0; from < len(b.rows); from += most {
		parts = append(parts, b.slice(from, min(from+most, len(b.rows))))
	}
	return parts
}

// batch.with returns the batch plus a column whose values the model has computed, such as entry_id.
func (b batch) with(c *column) batch {
	b.columns, b.rows = append(slices.Clip(b.columns), c), slices.Clone(b.rows)
	for i, row := range b.rows {
		b.rows[i] = append(slices.Clip(row), c.values[b.first+i])
	}
	return b
}

func (b batch) binaryRow(row []value) []value {
	fields := make([]value, len(row))
	for i, c := range b.columns {
		fields[i] = c.typ.binary(row[i])
	}
	return fields
}

// plainColumns returns the declared columns without the counter.
func (r *relation) plainColumns() []*column {
	return filtered(r.columns, func(c *column) bool { return c != r.counterColumn })
}

// chooseColumns returns the columns of each batch that a way appends. If the last argument is true, it leaves out as
// few columns as possible.
func (r *relation) chooseColumns(d dice, way *wayIn, all bool) [][]*column {
	columns := shuffled(d, filtered(r.plainColumns(), func(c *column) bool { return way.carries == nil || way.carries(c.typ) }))
	required := filtered(columns, (*column).isRequired)
	switch {
	case way.gives == allColumns:
		return [][]*column{r.columns}
	case way.gives == noColumn:
		return [][]*column{nil}
	case way.gives == oneColumn && required != nil:
		return [][]*column{required}
	case way.gives == oneColumn && all:
		return slices.Collect(slices.Chunk(columns, 1))
	case way.gives == oneColumn:
		return [][]*column{columns[:1]}
	}
	return [][]*column{filtered(columns, func(c *column) bool {
		return all || c == columns[0] || c == r.ballast || c.isRequired() || !d.oneIn(4)
	})}
}

// drawBatch adds new rows to the model, and returns them. The values of a counter stay null until learnNumbers reads
// them.
func (r *relation) drawBatch(d dice, way *wayIn, columns []*column, s size) batch {
	b := batch{columns: columns, first: r.rows}
	for range s.rows {
		cells := make(map[*column]cell, len(columns))
		for _, c := range columns {
			cells[c] = r.drawCell(d, way, c, s.rowBytes)
		}
		for _, c := range columns {
			if c.patternFor != nil {
				cells[c] = exactly(fmt.Sprintf(`{"pattern": "^%.3x"}`, md5.Sum(cells[c.patternFor].stored)))
			}
		}
		b.rows = append(b.rows, mapped(columns, func(c *column) value { return cells[c].given }))
		r.addRow(cells)
	}
	return b
}

func (r *relation) drawCell(d dice, way *wayIn, c *column, rowBytes int) (v cell) {
	for n := r.rows + 1; ; {
		switch {
		case c == r.counterColumn: // the counter never draws a negative number
			v = exactly(strconv.Itoa(-n))
		case c == r.keyColumn && r.key == repeatedKey && r.rows > 0 && d.oneIn(3):
			v = exactly(string(pick(d, c.values...)))
		case c == r.ballast && rowBytes > 0:
			v = lengthened(d, c.typ, n, rowBytes)
		case way.casts && r.cutOf(c) != nil:
			v = r.cutOf(c).cell(d, n)
		case c == r.keyColumn, n%3 == 0: // every third row gets a value, so that no column has three nulls in a row
			v = c.typ.distinctCell(d, n)
		default:
			v = c.typ.anyCell(d, n)
		}
		if (v.given != nil || !c.notNull) && (way.takes == nil || way.takes(c.typ, v.given)) {
			return v
		}
	}
}

// lengthened returns a text or bytea that is longer than the given number of bytes.
func lengthened(d dice, t *columnType, n, bytes int) cell {
	text := strconv.Itoa(n) + strings.Repeat("é"+d.digits(9), bytes/11+1)
	if t.is("bytea") {
		text = fmt.Sprintf(`\x%x`, text)
	}
	return exactly(text)
}

func (r *relation) addRow(cells map[*column]cell) {
	for _, c := range r.columns {
		v, given := cells[c]
		if !given {
			v.stored = c.byDefault
		}
		c.values = append(c.values, v.stored)
	}
	version := 1
	if r.key == repeatedKey {
		key := string(cells[r.keyColumn].stored)
		r.latest[key]++
		version = r.latest[key]
	}
	r.rows++
	r.ids.values = append(r.ids.values, value(strconv.Itoa(r.rows)))
	r.versions.values = append(r.versions.values, value(strconv.Itoa(version)))
}
