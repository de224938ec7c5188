package roundtrip

import (
	"bytes"
	"slices"
	"strconv"
)

// unmodelled are the columns that a wayOut may add, and whose values the generator cannot know.
var unmodelled = []string{"term", "appended_at", "attempt", "receipt", "next_position", "at_end", "page_info"}

// rowsFrom returns the indexes of the rows, beginning at the given index.
func (r *relation) rowsFrom(first int) (rows []int) {
	for i := first; i < r.rows; i++ {
		rows = append(rows, i)
	}
	return rows
}

// stored returns some rows of the model.
func stored(columns []*column, rows []int) batch {
	return batch{columns: columns, rows: mapped(rows, func(i int) []value {
		return mapped(columns, func(c *column) value { return c.values[i] })
	})}
}

func (t *trip) expectAll(res result) { t.expect(res, t.columns, t.rowsFrom(0)) }

// expect fails unless a result has exactly these declared columns and rows, in their order. It also compares entry_id and
// version if the result has them.
func (t *trip) expect(res result, columns []*column, rows []int) {
	if len(res.rows) != len(rows) {
		t.failf("got %d rows, want %d", len(res.rows), len(rows))
	}
	declared := filtered(res.names, func(name string) bool {
		return name != t.ids.name && name != t.versions.name && !slices.Contains(unmodelled, name)
	})
	if !slices.Equal(declared, namesOf(columns)) {
		t.failf("got the columns %v, want %v", declared, namesOf(columns))
	}
	for place, name := range res.names {
		c := t.column(name)
		for i := 0; c != nil && i < len(rows); i++ {
			got, want := res.rows[i][place], c.values[rows[i]]
			if res.binary != nil && res.binary[place] {
				want = c.typ.binary(want)
			}
			if !same(got, want) || (got == nil) != (want == nil) {
				t.failf("row %d, column %s: got %s, want %s%s", rows[i]+1, c.nameAndType(), shown(got), shown(want), t.origin(got))
			}
		}
	}
}

func same(a, b []byte) bool {
	return bytes.Equal(a, b) || withoutNoise(string(a)) == withoutNoise(string(b))
}

func shown(v value) string {
	if v == nil {
		return "null"
	}
	return strconv.Quote(string(v[:min(len(v), 200)]))
}

// origin says which row and column of the model has a wrong value, if any does.
func (r *relation) origin(got value) string {
	for _, c := range r.columns {
		for i, v := range c.values {
			if len(got) > 0 && (bytes.Equal(got, v) || bytes.Equal(got, c.typ.binary(v))) {
				return "; that is the value of row " + strconv.Itoa(i+1) + ", column " + c.name
			}
		}
	}
	return ""
}

func (t *trip) expectBytes(got, want []byte) {
	if same(got, want) {
		return
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	at = max(0, at-20)
	t.failf("from byte %d on: got %s, want %s", at, shown(got[at:]), shown(want[at:]))
}

// learnNumbers reads the numbers that the counter has assigned to new rows, and adds them to the model. They must rise
// from the counter's start.
func (t *trip) learnNumbers() {
	c, least := t.counterColumn, t.counterForm.first
	res := t.writer.exec("SELECT %s FROM %s", c.name, t.name)
	for i, row := range res.rows[:min(len(res.rows), t.rows)] {
		n, _ := strconv.Atoi(string(row[0]))
		if c.values[i] == nil {
			if n < least {
				t.failf("row %d has the number %s, want at least %d", i+1, shown(row[0]), least)
			}
			c.values[i] = row[0]
		}
		least = max(least, n+1)
	}
	t.expect(res, []*column{c}, t.rowsFrom(0))
}
