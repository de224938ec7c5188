package copyformat

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// MaxRow is how many bytes of input a row may have.
const MaxRow = 64 << 20

// ErrLongRow is the error for a row that exceeds MaxRow.
var ErrLongRow = &pgerror.Error{Code: pgerrcode.ProgramLimitExceeded, Message: "a row of COPY cannot have more than 64 MiB"}

// Reader cuts the input of a COPY into rows.
type Reader interface {
	// Row reads the next row from buf. It returns the fields, with nil for null, and the number of bytes consumed,
	// which is 0 if the row is incomplete. A row may have fewer fields than there are columns. A header and the
	// end-of-data marker consume bytes but return no fields. The parameter last says that no input follows buf. After
	// io.EOF, the rest of the input is not data.
	Row(buf []byte, last bool) (fields [][]byte, n int, err error)
	// FreeBuffers frees the buffers of earlier rows, and drops the reader's own references to their input. The caller
	// must clear Place.Text, which also points into that input.
	FreeBuffers()
}

// NewReader returns a reader of rows with these columns. It keeps place up to date.
func NewReader(o Options, columns []string, place *Place) Reader {
	switch o.Format {
	case Binary:
		return &binaryReader{columns: columns, place: place}
	case Lines:
		return &LinesReader{place: place}
	}
	csv := o.Format == CSV
	return &delimitedReader{options: o, columns: columns, place: place, header: o.Header,
		lines: lineCutter{csv: csv, quote: o.Quote, escape: o.Escape, place: place}}
}

func badCopy(format string, args ...any) error {
	return pgerror.Newf(pgerrcode.BadCopyFileFormat, format, args...)
}
