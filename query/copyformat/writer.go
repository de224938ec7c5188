package copyformat

import "bytes"

// Writer writes rows in the formats Text and CSV.
type Writer struct {
	Options
	Columns int // of each row
}

// Separate begins the field of a column, counted from 0.
func (w *Writer) Separate(buf []byte, column int) []byte {
	if column == 0 {
		return buf
	}
	return append(buf, w.Delimiter)
}

// Append adds a value that is not null. With force, CSV puts it in quotes.
func (w *Writer) Append(buf, value []byte, force bool) []byte {
	if w.Format == CSV {
		return w.appendCSV(buf, value, force)
	}
	for _, b := range value {
		switch b {
		case '\\':
			buf = append(buf, '\\', '\\')
		case '\n':
			buf = append(buf, '\\', 'n')
		case '\r':
			buf = append(buf, '\\', 'r')
		case '\t':
			buf = append(buf, '\\', 't')
		case '\b':
			buf = append(buf, '\\', 'b')
		case '\f':
			buf = append(buf, '\\', 'f')
		case '\v':
			buf = append(buf, '\\', 'v')
		case w.Delimiter:
			buf = append(buf, '\\', b)
		default:
			buf = append(buf, b)
		}
	}
	return buf
}

func (w *Writer) appendCSV(buf, value []byte, force bool) []byte {
	o := &w.Options
	quoted := force || string(value) == o.Null || w.Columns == 1 && string(value) == `\.`
	for _, b := range value {
		quoted = quoted || b == o.Delimiter || b == o.Quote || b == '\n' || b == '\r'
	}
	if !quoted {
		return append(buf, value...)
	}
	buf = append(buf, o.Quote)
	for _, b := range value {
		if b == o.Quote || b == o.Escape {
			buf = append(buf, o.Escape)
		}
		buf = append(buf, b)
	}
	return append(buf, o.Quote)
}

// LineFault explains why a value cannot be written as a line in the format Lines, or returns "" if it can.
func LineFault(value []byte) string {
	switch {
	case bytes.IndexByte(value, '\n') >= 0:
		return "has a line feed, which ends a line"
	case bytes.HasSuffix(value, []byte("\r")):
		return "ends with a carriage return, which belongs to the end of a line"
	}
	return ""
}

// AppendLine adds a line in the format Lines. The first line gets a byte order mark if a
// reader would misread it without one.
func AppendLine(buf, value []byte, first bool) []byte {
	if first && (hasMarkOfUTF16(value) || bytes.HasPrefix(value, []byte(byteOrderMark))) {
		buf = append(buf, byteOrderMark...)
	}
	return append(append(buf, value...), '\n')
}
