package table

import (
	"io"
	"slices"
	"strings"

	"github.com/walle-log/walle/query/copyformat"
)

// wholeLines says how the format Lines is read. The zero value is for a column whose type has no blank values.
type wholeLines struct {
	verbatim     bool // a line is taken as COPY … (FORMAT lines) and walle append take it
	binary       bool // a line need not be text
	returnIsData bool // a lone carriage return does not end a line
}

// readVerbatim prepares for a column that takes any text, or any bytes.
func (f *file) readVerbatim(binary bool) {
	f.whole = wholeLines{verbatim: true, binary: binary}
	for i := 0; i < headerSearch && !f.whole.returnIsData; i++ {
		l, _ := f.lines.peek(i)
		f.whole.returnIsData = strings.HasSuffix(l.ending, "\n")
	}
}

func (f *file) nextVerbatim() (record, error) {
	l, err := f.lines.peek(0)
	if err != nil {
		return record{}, err
	}
	first, lines := l.number, 1
	var value strings.Builder
	for value.WriteString(l.mark + l.text); l.ending == "\r" && f.whole.returnIsData && value.Len() <= maxRow; lines++ {
		value.WriteString(l.ending)
		if l, err = f.lines.peek(lines); err == io.EOF {
			break
		} else if err != nil {
			return record{}, err
		}
		value.WriteString(l.mark + l.text)
	}
	if l.ending == "" && copyformat.IsCutOffJSON([]byte(value.String())) {
		return record{}, lineError(first, "%w", ErrCutOffJSON)
	}
	f.lines.discard(lines)
	return f.wholeLine(first, value.String()), nil
}

func (f *file) wholeLine(number int, text string) record {
	f.cells = append(f.cells[:0], cell{name: f.header[0], text: text, quoted: true, null: text != "" && slices.Contains(f.Null, text)})
	return record{number, f.cells}
}
