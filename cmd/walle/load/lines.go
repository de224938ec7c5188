package load

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/walle-log/walle/cmd/walle/internal/row"
	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/usertext"
	"github.com/walle-log/walle/query/copyformat"
)

// maxLine is the maximum size of an entry.
const maxLine = 16 << 20

var (
	errLongLine        = errors.New(`an entry cannot have more than 16 MiB, and only "\n" or "\r\n" ends a line`)
	errCarriageReturns = errors.New(`the lines end in a carriage return alone. Convert them first: tr '\r' '\n'`)
	errUnfinished      = table.ErrUnfinished
	errStopped         = table.ErrStopped
)

// splitter splits a text into lines, which end as in COPY … (FORMAT lines).
type splitter struct {
	anyLines bool // the user has said that each line is an entry, whatever it looks like
}

// split is a parser.
func (s splitter) split(source table.Source, yield func(line []byte) bool) error {
	lines := usertext.NewLines(source.Text, maxLine)
	for number := 1; ; number++ {
		line, ended, err := lines.Next()
		switch {
		case err == io.EOF:
			return nil
		case err == bufio.ErrTooLong:
			err = errLongLine
		case err == nil && number == 1:
			err = s.checkFirst(line, ended)
		}
		if err == nil && !ended {
			err = checkUnended(line, source.Growing())
		}
		if err = cmp.Or(err, source.CheckConverted(line)); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		if !yield(line) {
			return errStopped
		}
	}
}

// checkFirst refuses a text whose lines are probably not meant as its entries.
func (s splitter) checkFirst(line []byte, ended bool) error {
	const anyway = "--format lines appends each line as it is"
	switch {
	case !ended && bytes.IndexByte(line, '\r') >= 0:
		return errCarriageReturns
	case s.anyLines:
	case string(line) == "[" || string(line) == "{":
		return errors.New("this looks like indented JSON. jq -c writes each value on one line; " + anyway)
	case row.IsEntry(string(line)):
		return errors.New("this is an entry as walle tail --json prints it. walle append --format jsonl appends only " +
			"its data; " + anyway)
	}
	return nil
}

// checkUnended refuses a last line that seems to be cut off.
func checkUnended(line []byte, growing bool) error {
	switch {
	case growing:
		return fmt.Errorf("%w: it has no line ending, and the file is still being written", errUnfinished)
	case copyformat.IsCutOffJSON(line):
		return table.ErrCutOffJSON
	}
	return nil
}
