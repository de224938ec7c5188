package table

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

var totalsLabel = regexp.MustCompile(`(?i)^((grand |sub-?)?total[set]?|totaal|sum|(gesamt)?summe|gesamt|итого|всего|[合总][计計]):?$`)

// isTotals reports whether a record has a label such as "Total", and beside it only amounts.
func isTotals(cells []cell) bool {
	first := slices.IndexFunc(cells, func(c cell) bool { return !isBlank(c.text) })
	if first < 0 {
		return false
	}
	label, rest := strings.TrimSpace(cells[first].text), cells[first+1:]
	initial, _ := utf8.DecodeRuneInString(label)
	if !strings.ContainsRune("GSTgstИиВв合总", initial) || !totalsLabel.MatchString(label) { // most rows fail the quick test
		return false
	}
	return filled(rest) > 0 && !slices.ContainsFunc(rest, func(c cell) bool {
		text := strings.TrimSpace(c.text)
		return text != "" && (!strings.ContainsAny(text, "0123456789") || dateShape.MatchString(text))
	})
}

// skipTotals returns an error unless the user has said that such a row is to be skipped.
func (f *file) skipTotals(r record) error {
	if f.Totals != SkipTotals {
		return lineError(r.line, "this may be a row of totals. Add --totals skip to leave such rows out, or --totals keep")
	}
	f.say(fmt.Sprintf("line %d is a row of totals, and is skipped", r.line))
	f.tally.Totals++
	return nil
}
