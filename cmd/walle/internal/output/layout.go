package output

import (
	"slices"
	"strings"
)

const (
	gutter     = "  "
	minWrapped = 24 // a narrower column of wrapped text is harder to read than a line for each value
)

// layout formats the rows of a table.
type layout interface {
	// row returns the lines of a row whose cells are escaped. The first row of a table comes with the head, if any.
	row(cells []Cell, first bool) string
}

// layout chooses how to show columns whose values have these widths. It uses a grid if the columns fit, or if wrapping
// the last column makes them fit. Otherwise it prints a line for each value (see the type records).
func (p Printer) layout(columns []Column, widths []int) layout {
	g := grid{p, columns, slices.Clone(widths)}
	if p.Width == 0 || len(columns) == 0 {
		return g
	}
	last, left := len(columns)-1, p.Width
	for _, width := range widths[:last] {
		left -= width + len(gutter)
	}
	if left < widths[last] && g.titled() && (left < minWrapped || columns[last].Right) {
		return newRecords(p, columns)
	}
	g.widths[last] = min(widths[last], max(left, 1))
	return g
}

// grid is the layout with one column for each value.
type grid struct {
	printer Printer
	columns []Column
	widths  []int
}

func (g grid) titled() bool {
	return slices.ContainsFunc(g.columns, func(c Column) bool { return c.Title != "" })
}

func (g grid) row(cells []Cell, first bool) string {
	if !first || !g.titled() {
		return g.lines(cells)
	}
	var titles, rules []Cell
	for i, c := range g.columns {
		titles = append(titles, Bold.Cell(Escape(c.Title)))
		rules = append(rules, Faint.Cell(strings.Repeat("─", g.widths[i])))
	}
	if g.printer.Terminal {
		return g.lines(titles) + g.line(rules) + g.lines(cells)
	}
	return g.lines(titles) + g.lines(cells)
}

// lines wraps the cells within their columns, if the printer has a width.
func (g grid) lines(cells []Cell) string {
	if g.printer.Width == 0 {
		return g.line(cells)
	}
	var b strings.Builder
	rest, parts := slices.Clone(cells), slices.Clone(cells)
	for more := true; more; {
		for i := range rest {
			parts[i].Text, rest[i].Text = splitAt(rest[i].Text, g.widths[i])
		}
		b.WriteString(g.line(parts))
		more = slices.ContainsFunc(rest, func(c Cell) bool { return c.Text != "" })
	}
	return b.String()
}

func (g grid) line(cells []Cell) string {
	parts := make([]string, len(cells))
	for i, c := range cells {
		text, padding := g.printer.paint(c.Style, c.Text), strings.Repeat(" ", max(g.widths[i]-displayWidth(c.Text), 0))
		parts[i] = text + padding
		if g.columns[i].Right {
			parts[i] = padding + text
		}
	}
	return strings.TrimRight(strings.Join(parts, gutter), " ") + "\n"
}

// records is the layout with one line for each value, after the title of its column.
type records struct {
	titles []Cell
	pairs  grid // of a title and a value
}

func newRecords(p Printer, columns []Column) records {
	var titles []Cell
	width := 0
	for _, c := range columns {
		title := Escape(c.Title)
		titles, width = append(titles, Bold.Cell(title)), max(width, min(displayWidth(title), p.Width/3))
	}
	return records{titles, grid{p, make([]Column, 2), []int{width, p.Width - width - len(gutter)}}}
}

func (r records) row(cells []Cell, _ bool) string {
	var b strings.Builder
	b.WriteString(r.pairs.printer.paint(Faint, strings.Repeat("─", r.pairs.printer.Width)) + "\n")
	for i, c := range cells {
		b.WriteString(r.pairs.lines([]Cell{r.titles[i], c}))
	}
	return b.String()
}
