package copyformat

import (
	"fmt"

	"github.com/walle-log/walle/query/datum"
)

// Place is a position in the input of a COPY: the CONTEXT of its errors.
type Place struct {
	Relation string
	Line     int64  // from 1 on; 0 before the rows
	Text     []byte // the line; nil while it is read, and in binary format
	Column   string // the column that is read, or ""
	Value    []byte // of Column; nil if it cannot be shown
}

// begin goes on to the next line.
func (p *Place) begin() {
	*p = Place{Relation: p.Relation, Line: p.Line + 1}
}

// About records which field is being read, for the context of errors.
func (p *Place) About(column string, value []byte, format Format) {
	p.Column = column
	if format != Binary {
		p.Value = value
	}
}

func (p *Place) String() string {
	if p.Line == 0 {
		return ""
	}
	where := fmt.Sprintf("COPY %s, line %d", p.Relation, p.Line)
	if p.Column != "" {
		where += ", column " + p.Column
	}
	switch {
	case p.Value != nil:
		return where + quoteShort(p.Value)
	case p.Column == "" && p.Text != nil:
		return where + quoteShort(p.Text)
	}
	return where
}

// maxShown is how many bytes of a line or value an error shows.
const maxShown = 100

func quoteShort(text []byte) string {
	shown, more := string(text[:min(len(text), maxShown+1)]), ""
	if len(text) > maxShown {
		shown, more = datum.CutName(shown, maxShown), "..."
	}
	if datum.ValidText([]byte(shown)) != nil { // the format Lines allows invalid text
		return ""
	}
	return ": \"" + shown + more + "\""
}
