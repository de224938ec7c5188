package table

import (
	"regexp"
	"strings"
)

// A delimiter inside an unquoted value shifts the later values into the next columns. If the last value is empty, the
// only sign of that is a blank extra field. Some programs end every row with a delimiter, so a blank extra field is not
// in itself an error.

// widths describes the rows of a delimited file so far.
type widths struct {
	line, extra int   // the line of the first row, and how many more fields it has than the header
	split       error // set if all rows have an extra field, and two fields may be the halves of one number
}

func (w *widths) doubt() error { return w.split }

const hintUnquoted = "A value that contains %q needs quotes. If all such values have them, add --quotes"

// checkWidth refuses rows that differ in their number of extra fields.
func (f *file) checkWidth(r record) error {
	w, extra := &f.widths, max(len(r.cells)-len(f.header), 0)
	switch {
	case f.Quotes:
	case w.line == 0:
		w.line, w.extra = r.line, extra
		if number := f.splitNumber(r.cells); extra > 0 && number != "" {
			w.split = lineError(r.line, "it has more fields than the header, and %s may be one number. "+hintUnquoted,
				shown(number), string(f.Delimiter))
		}
	case extra != w.extra:
		wide, narrow := r.line, w.line
		if extra < w.extra {
			wide, narrow = narrow, wide
		}
		return lineError(wide, "it has more fields than line %d, so its values may be in the wrong columns. "+hintUnquoted,
			narrow, string(f.Delimiter))
	case w.split != nil && f.splitNumber(r.cells) == "":
		w.split = nil
	}
	return nil
}

var thousands = regexp.MustCompile(`^\D?[1-9]\d{0,2},\d{3}(\.\d+)?$`)

// splitNumber returns two neighbouring cells that together look like 1,234.50, or "".
func (f *file) splitNumber(cells []cell) string {
	for i := 1; i < len(cells) && f.Delimiter == ','; i++ {
		if both := strings.TrimSpace(cells[i-1].text) + "," + cells[i].text; thousands.MatchString(both) {
			return both
		}
	}
	return ""
}
