package table

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/walle-log/walle/internal/usertext"
	"github.com/walle-log/walle/query/datum"
)

// Format is the syntax of a file.
type Format int

const (
	Detect    Format = iota
	Delimited        // CSV and TSV
	JSONLines
	Lines // each line is the value of the only column
	JSON  // arrays of objects, or objects, in any layout
)

// Objects says how to read the objects of a JSON file, if the load supplies only one column and that column is JSON.
type Objects int

const (
	ByFirstLine Objects = iota // so that a pipe can be appended while it is read
	AsRows
	AsDocuments // each is a value of the column
)

// Totals says what becomes of a row that looks like the sum of others.
type Totals int

const (
	RefuseTotals Totals = iota
	SkipTotals
	KeepTotals
)

// Escapes says what a backslash means in a delimited file.
type Escapes int

const (
	DetectEscapes Escapes = iota
	NoEscapes
	CopyEscapes // the file is in the text format of COPY
)

// Options override what would otherwise be detected. Error messages refer to them by the flags of walle load.
type Options struct {
	Format        Format
	Objects       Objects
	Encoding      *datum.Encoding // nil: UTF-8
	Delimiter     byte
	CSV           bool     // a comma is likelier as the delimiter than a tab or a bar
	NoQuotes      bool     // a quote is a character like any other
	Quotes        bool     // the file quotes its values, whatever its lines look like
	KeepEmpty     bool     // a row of empty fields is a row of nulls, and is not skipped
	HeaderLine    int      // counted from 1
	Names         []string // the names of the fields. Without HeaderLine, the file then has no header
	Null          []string // words that stand for null, in addition to an empty field
	Omitted       []string // the generated columns that the load leaves to the node
	IgnoreUnknown bool     // fields without a column are left out
	AnyOrder      bool     // exported entries need not be in their order
	Decimal       Notations
	DateOrder     Notations
	Designed      bool // the columns were chosen from the files, so their types are guesses
	YearsFrom     int  // the first of the hundred years that two digits stand for; 0 if it is not known
	Totals        Totals
	Escapes       Escapes
	Zone          *time.Location // the zone of times that name none; nil means UTC
}

// Source is one pass over a file.
type Source struct {
	Text    io.Reader
	Unicode bool              // the file began with a byte order mark, so Options.Encoding does not apply
	UTF16   bool              // Text was converted from UTF-16
	Say     func(text string) // shows a note
	Growing func() bool       // reports whether the file is still being written
	Tally   *Tally            // receives the counts of lines; may be nil
}

// CheckConverted refuses a part of the text in which the conversion from UTF-16 may have replaced an incomplete
// character.
func (s Source) CheckConverted(part []byte) error {
	if s.UTF16 && bytes.Contains(part, []byte(usertext.Replacement)) {
		return errors.New("the text is UTF-16, and has half a character or U+FFFD, so it may be cut off or damaged. " +
			"If it is not, convert it first: iconv -f UTF-16 -t UTF-8")
	}
	return nil
}

// Column is a column of a stream.
type Column struct {
	Name    string
	Type    datum.OID
	Typmod  int32 // -1: none
	NotNull bool
	Key     bool
	Unique  bool   // a row that supplies this column has a complete unique key
	Default []byte // in binary form; nil: null
	Number  int16  // the column's attnum, which no other column of the stream ever gets
	// Generated says that the column has a counter or a computed default. Either all rows of a load supply it, or
	// none.
	Generated bool
	Counter   bool
}

// ErrUnfinished means that all lines but the last were read.
var ErrUnfinished = errors.New("the last line is incomplete")

// ErrCutOffJSON is ErrUnfinished for a line that has no ending, and is only the beginning of a JSON value.
var ErrCutOffJSON = fmt.Errorf("%w: it ends in the middle of a JSON value. To append it anyway, add a line ending", ErrUnfinished)

// ErrAmbiguous is wrapped by the error for a value with two meanings, which a later value could have decided.
var ErrAmbiguous = errors.New("ambiguous")

type ambiguity struct{ error }

func (ambiguity) Is(target error) bool { return target == ErrAmbiguous }

func lineError(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: "+format, append([]any{line}, args...)...)
}

func cellError(line int, column string, err error) error {
	return fmt.Errorf("line %d, column %q: %w", line, column, err)
}

// shown quotes the beginning of a value for a message.
func shown(text string) string {
	if short := datum.CutName(text, 60); short != text {
		return fmt.Sprintf("%q…", short)
	}
	return fmt.Sprintf("%q", text)
}
