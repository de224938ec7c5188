package copyformat

import "github.com/walle-log/walle/query/datum"

// Format is one of COPY's formats.
type Format uint8

const (
	Text Format = iota
	CSV
	Binary
	Lines // one value a line, byte for byte
)

// Code returns the format code for CopyInResponse and CopyOutResponse. Lines uses the binary code, because with the
// text code psql would treat a line \. as the end of its file.
func (f Format) Code() byte {
	if f == Binary || f == Lines {
		return byte(datum.BinaryFormat)
	}
	return byte(datum.TextFormat)
}

// Undelimited returns the name of a format that has no delimiters between columns, and "" for Text and CSV.
func (f Format) Undelimited() string {
	switch f {
	case Binary:
		return "BINARY"
	case Lines:
		return "LINES"
	}
	return ""
}

// Options holds the options of COPY … WITH that describe how rows are represented.
type Options struct {
	Format        Format
	Encoding      *datum.Encoding // nil: the client's
	Delimiter     byte
	Null          string
	Header        bool
	Match         bool // the header has to name the columns
	Quote, Escape byte
	ForceQuote    map[string]bool // columns
	ForceAll      bool
	ForceNull     map[string]bool // the columns in which the null string means null even in quotes
	ForceNotNull  map[string]bool // the columns in which the null string never means null
}

// LineEncoding returns the encoding of the lines, or nil if they need no conversion from UTF-8. The client's encoding
// applies unless the options name one. It returns nil for Binary and Lines, whose values are converted one by one.
func (o *Options) LineEncoding(client *datum.Encoding) *datum.Encoding {
	switch {
	case o.Format == Binary, o.Format == Lines:
		return nil
	case o.Encoding == nil:
		return client
	case o.Encoding.Converts():
		return o.Encoding
	}
	return nil
}
