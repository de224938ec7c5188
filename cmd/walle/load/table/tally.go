package table

import (
	"strings"

	"github.com/walle-log/walle/internal/plural"
)

// Tally accounts for the lines of files. Each line begins a row, or is counted in one of the other fields.
type Tally struct {
	Rows    int64
	Headers int64 // the first one of each file
	Above   int64 // lines above a header
	Repeats int64 // later headers
	Empty   int64
	Joined  int64 // lines that continue a quoted value
}

// String says what has become of the lines. It is "" if there were only rows of one line, and their headers.
func (t Tally) String() string {
	others := t.Above + t.Repeats + t.Empty + t.Joined
	if others == 0 {
		return ""
	}
	var parts []string
	for _, part := range []struct {
		n         int64
		one, many string
	}{
		{t.Rows, "row", "rows"},
		{t.Headers, "header", "headers"},
		{t.Joined, "line joined to the previous one by quotes", "lines joined to the previous ones by quotes"},
		{t.Above, "skipped line above a header", "skipped lines above a header"},
		{t.Repeats, "skipped repeat of a header", "skipped repeats of a header"},
		{t.Empty, "skipped empty line", "skipped empty lines"},
	} {
		if part.n > 0 {
			parts = append(parts, plural.Count(part.n, part.one, part.many))
		}
	}
	return "the input has " + plural.Count(t.Rows+t.Headers+others, "line", "lines") + ": " + strings.Join(parts, ", ")
}
