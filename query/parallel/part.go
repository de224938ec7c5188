package parallel

import (
	"context"
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// partValues limits the values of a part, for streams with many small columns.
const partValues = 16 << 10

// part is a range of entries, and the memory for their rows. The goroutine that takes a part from crew.todo owns it.
// Ownership returns to the session when the session receives from the channel done.
type part struct {
	reader  relation.Part
	filter  Filter    // nil passes all rows
	columns []int     // the columns that the query uses
	done    chan bool // says whether the part was read

	entries relation.Span
	values  []datum.Value // the columns of the rows that have passed, row after row
	rows    int           // the number of rows in the slice values
	taken   int           // how many of the rows have been returned
}

// read reads and filters the part's entries. A panic only fails the part. The session hits the same panic when it
// reads these entries itself.
func (p *part) read(ctx context.Context) {
	ok := false
	defer func() { p.done <- ok }()
	defer pgerror.Recover(new(error))
	p.values, p.rows, p.taken = p.values[:0], 0, 0
	ok = ctx.Err() == nil && p.reader.Read(p.entries, func(rows [][]datum.Value) bool {
		var err error
		if p.filter != nil {
			rows, err = p.filter.Passing(ctx, rows)
		}
		p.keep(rows)
		return err == nil
	})
}

func (p *part) keep(rows [][]datum.Value) {
	values := p.values
	if more := len(rows) * len(p.columns); more > cap(values)-len(values) {
		values = slices.Grow(values, max(more, len(values)))
	}
	for _, row := range rows {
		for _, column := range p.columns {
			values = append(values, row[column])
		}
	}
	p.values, p.rows = values, p.rows+len(rows)
}

// take copies the part's next rows into the given slice.
func (p *part) take(rows [][]datum.Value) {
	values := p.values[p.taken*len(p.columns):]
	for _, row := range rows {
		for i, column := range p.columns {
			row[column] = values[i]
		}
		values = values[len(p.columns):]
	}
	p.taken += len(rows)
}
