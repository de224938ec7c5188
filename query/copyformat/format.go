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

// Code is the format code in CopyInResponse and CopyOutResponse. Lines has the code of the binary
// format: with the other one psql would take a line \. for the end of its file.
func (f Format) Code() byte {
	if f == Binary || f == Lines {
		return byte(datum.BinaryFormat)
	}
	return byte(datum.TextFormat)
}

// Undelimited names a format that has no delimiters between columns. It is "" for Text and CSV.
func (f Format) Undelimited() string {
	switch f {
	case Binary:
		return "BINARY"
	case Lines:
		return "LINES"
	}
	return ""
}

// Options are those of COPY … WITH that say how rows are written.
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
	ForceNull     map[string]bool // columns in which the null string is null also in quotes
	ForceNotNull  map[string]bool // columns in which it is never null
}

// LineEncoding is the encoding of the lines, nil if they are UTF-8. The client's counts if the options
// name none. Binary and Lines have none: their values are converted one by one.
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
