package output

import (
	"cmp"
	"encoding/json"
	"io"
	"strings"
	"sync"
	"time"
)

// Column is the head of a column.
type Column struct {
	Title string
	Right bool // aligned to the right, as numbers are
}

// Left returns a column of texts.
func Left(title string) Column { return Column{Title: title} }

// Right returns a column of numbers.
func Right(title string) Column { return Column{Title: title, Right: true} }

const (
	// A value that is longer than maxPadding does not widen its column, but shifts the rest of its own row. The limit
	// does not apply if the table has to fit the printer's width.
	maxPadding = 60

	// A live table holds rows back to find the widths of its columns, but only within these limits.
	liveDelay = 100 * time.Millisecond
	liveBytes = 256 << 10
)

// Table aligns rows, and makes them fit the printer's width. It prints nothing if there are no rows.
type Table struct {
	printer Printer
	columns []Column
	live    bool

	mu      sync.Mutex // guards what follows, and the printer
	widths  []int
	pending [][]Cell // escaped
	bytes   int      // of pending
	begun   bool     // a row is printed
	err     error
}

// Table returns a table that is printed by Flush. It has no head if no column has a title.
func (p Printer) Table(columns ...Column) *Table {
	t := &Table{printer: p, columns: columns, widths: make([]int, len(columns))}
	for i, c := range columns {
		t.widths[i] = displayWidth(Escape(c.Title))
	}
	return t
}

// LiveTable returns a table for a sequence of rows that may never end. It prints them as they come, and widens columns
// if necessary. Call Flush before you print anything else.
func (p Printer) LiveTable(columns ...Column) *Table {
	t := p.Table(columns...)
	t.live = true
	return t
}

// Add adds a row with a cell for each column. It fails if an earlier row could not be printed.
func (t *Table) Add(cells ...Cell) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := make([]Cell, len(cells))
	for i, c := range cells {
		if t.printer.Cut {
			c.Text = cut(c.Text)
		}
		row[i] = c.Style.Cell(Escape(c.Text))
		t.widths[i] = max(t.widths[i], min(displayWidth(row[i].Text), cmp.Or(t.printer.Width, maxPadding)))
		t.bytes += len(row[i].Text) + len(gutter)
	}
	t.pending = append(t.pending, row)
	switch {
	case t.live && t.bytes >= liveBytes:
		t.flushLocked()
	case t.live && len(t.pending) == 1:
		time.AfterFunc(liveDelay, func() { _ = t.Flush() }) // the next call returns the error
	}
	return t.err
}

// Flush prints the rows that were added.
func (t *Table) Flush() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.flushLocked()
	return t.err
}

func (t *Table) flushLocked() {
	var b strings.Builder
	view := t.printer.layout(t.columns, t.widths)
	for _, row := range t.pending {
		b.WriteString(view.row(row, !t.begun))
		t.begun = true
	}
	t.pending, t.bytes = nil, 0
	if t.err == nil && b.Len() > 0 {
		_, t.err = io.WriteString(t.printer.Out, b.String())
	}
}

// Row is what a command shows of a JSON object.
type Row interface {
	Columns() []Column
	Cells() []Cell
}

// Rows prints a table, or with --json each row as an object.
func Rows[R Row](p Printer, rows []R) error {
	if p.JSON {
		for _, row := range rows {
			if err := p.Object(row); err != nil {
				return err
			}
		}
		return nil
	}
	var zero R
	t := p.Table(zero.Columns()...)
	for _, row := range rows {
		if err := t.Add(row.Cells()...); err != nil {
			return err
		}
	}
	return t.Flush()
}

// List prints objects: with --json as they are, and otherwise as a table of R. If there are none, and the output is a
// terminal, List prints the sentence in the parameter ifEmpty.
func List[R Row](p Printer, objects []json.RawMessage, ifEmpty string) error {
	if len(objects) == 0 && p.Terminal && !p.JSON {
		return p.Line(Plain, ifEmpty)
	}
	var rows []R
	for _, object := range objects {
		var err error
		if p.JSON {
			err = p.Object(object)
		} else {
			rows = append(rows, *new(R))
			err = json.Unmarshal(object, &rows[len(rows)-1])
		}
		if err != nil {
			return err
		}
	}
	return Rows(p, rows)
}
