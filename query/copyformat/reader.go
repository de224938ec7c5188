package copyformat

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// MaxRow is how many bytes of input a row may have.
const MaxRow = 64 << 20

// ErrLongRow is the error about a longer one.
var ErrLongRow = &pgerror.Error{Code: pgerrcode.ProgramLimitExceeded, Message: "a row of COPY cannot have more than 64 MiB"}

// Reader cuts the input of a COPY into rows.
type Reader interface {
	// Row takes the next row from buf. It returns the fields, nil for null, and how many bytes they
	// took: 0 if the row is incomplete. The last fields may be missing. A header, and the end of the
	// data, have bytes but no fields. With last set, nothing follows buf. After io.EOF the rest of the
	// input is no data.
	Row(buf []byte, last bool) (fields [][]byte, n int, err error)
	// FreeBuffers frees the memory that the last rows have left, and lets go of their input.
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
