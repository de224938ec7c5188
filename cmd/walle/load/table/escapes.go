package table

import (
	"fmt"
	"strings"
)

// copyEscapes undoes all escapes that COPY writes in its text format.
var copyEscapes = strings.NewReplacer(`\\`, `\`, `\b`, "\b", `\f`, "\f", `\n`, "\n", `\r`, "\r", `\t`, "\t", `\v`, "\v")

// hasOnlyEscapes reports whether each backslash of a text belongs to one of copyEscapes.
func hasOnlyEscapes(text string) bool {
	for {
		_, rest, found := strings.Cut(text, `\`)
		if !found || rest == "" || !strings.ContainsRune(`\bfnrtv`, rune(rest[0])) {
			return !found
		}
		text = rest[1:]
	}
}

func unescape(text string) (string, error) {
	if !hasOnlyEscapes(text) {
		return "", fmt.Errorf("%s has a backslash that COPY would not have written", shown(text))
	}
	return copyEscapes.Replace(text), nil
}

// escaping collects evidence on whether the backslashes in a tab-separated file are escapes. COPY writes a line feed
// as \n, but in other programs' output these two characters are literal, as in C:\new.
type escaping struct {
	first   error // the error to report for the first value that may have escapes
	literal bool  // some value has a backslash that COPY would not have written
}

func (e *escaping) add(c cell, line int) {
	switch {
	case e.literal, c.text == `\N`, !strings.Contains(c.text, `\`):
	case !hasOnlyEscapes(c.text):
		e.literal = true
	case e.first == nil:
		e.first = cellError(line, c.name, fmt.Errorf("%s may have escapes. Add --escapes copy if COPY wrote the file "+
			"as text, or --escapes none if a backslash is an ordinary character", shown(c.text)))
	}
}

func (e *escaping) doubt() error {
	if e.literal {
		return nil
	}
	return e.first
}
