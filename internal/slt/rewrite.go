package slt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// An edit replaces lines[from:to] of a script.
type edit struct {
	from, to int
	lines    []string
}

// editOf returns the edits that make the record at line expect the actual result.
func editOf(line int, run Run, res Result, actual []string) []edit {
	header := func(s string) edit { return edit{line - 1, line, []string{s}} }
	want := func(lines []string) edit {
		return edit{run.WantFrom, run.WantTo, append([]string{"----"}, lines...)}
	}
	noWant := edit{from: run.WantFrom, to: run.WantTo}
	word := "statement"
	rows, isQuery := run.Expect.(Rows)
	if isQuery {
		word = "query"
	}
	switch f, isFailure := run.Expect.(Failure); {
	case res.Failed && isFailure && f.Pattern == nil:
		return []edit{want(actual)}
	case res.Failed:
		first, _, _ := strings.Cut(res.Error, "\n")
		return []edit{header(word + " error " + regexp.QuoteMeta(first)), noWant}
	case isQuery && res.Columns == 0: // it is a statement
	case isQuery && actual == nil: // the result does not have the declared columns
		rows.Types = strings.Repeat("T", res.Columns)
		t, err := cells(rows.Types, res)
		if err != nil {
			return nil
		}
		return []edit{header(rows.header()), want(t.sorted(rows.Sort).lines())}
	case isQuery:
		return []edit{want(actual)}
	}
	if _, isCount := run.Expect.(Count); isCount {
		return []edit{header(fmt.Sprintf("statement count %d", res.Affected))}
	}
	return []edit{header("statement ok"), noWant}
}

// header returns the first line of the query's record.
func (r Rows) header() string {
	line := "query " + r.Types + " " + string(r.Sort)
	if r.Retry {
		line += " retry"
	}
	return strings.TrimSpace(line + " " + r.Label)
}

// Rewrite returns the text of the script, changed so that it expects the actual outcomes of problems. It leaves the
// records in loops as they are, and those whose expectations it would damage.
func (s *Script) Rewrite(problems []Problem) string {
	var edits []edit
	for _, p := range problems {
		edits = append(edits, p.edits...)
	}
	slices.SortFunc(edits, func(a, b edit) int { return b.from - a.from }) // they do not overlap
	lines := slices.Clone(s.Lines)
	for _, e := range edits {
		lines = slices.Replace(lines, e.from, e.to, e.lines...)
	}
	return strings.Join(lines, "\n") + "\n"
}

// precious matches a line that no edit may replace: one with a variable, or a comment or directive that counts as an
// expected row only because no empty line precedes it.
var precious = regexp.MustCompile(
	`\$\{|^\s*(#|halt$|(stream|connection|reconnect|notice|await|cancel|let|node|skipif|onlyif) \S)`)

// damages reports whether an edit would remove a precious line.
func (s *Script) damages(e edit) bool {
	return slices.ContainsFunc(s.Lines[e.from:e.to], precious.MatchString)
}
