package load

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/cmd/walle/row"
	"github.com/walle-log/walle/pgfront/copyformat"
)

// maxLine is the maximum size of an entry.
const maxLine = 16 << 20

var (
	errLongLine        = errors.New("an entry cannot have more than 16 MiB")
	errCarriageReturns = errors.New(`the lines end in a carriage return alone. Convert them first: tr '\r' '\n'`)
	errUnfinished      = table.ErrUnfinished
	errStopped         = table.ErrStopped
)

// splitter splits one text into lines, which end as in COPY … (FORMAT lines).
type splitter struct {
	text    *bufio.Reader
	say     func(text string)
	growing func() bool // reports whether the file has changed since the command began

	number int64  // of the current line
	long   []byte // a line that is longer than the buffer of text
	warned bool   // of a carriage return
}

// split calls yield with each line. It returns errStopped if that returns false.
func (s *splitter) split(yield func(line []byte) bool) error {
	for s.number = 1; ; s.number++ {
		line, ended, err := s.next()
		if err == nil && !ended && len(line) == 0 {
			return nil
		}
		if err == nil {
			err = s.check(line, ended)
		}
		switch {
		case err != nil:
			return fmt.Errorf("line %d: %w", s.number, err)
		case !yield(line):
			return errStopped
		case !ended:
			return nil
		}
	}
}

// next returns the next line without its ending, or the beginning of one that is too long.
func (s *splitter) next() (line []byte, ended bool, err error) {
	line, err = s.text.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		for s.long = append(s.long[:0], line...); err == bufio.ErrBufferFull && len(s.long) <= maxLine+len("\r"); {
			line, err = s.text.ReadSlice('\n')
			s.long = append(s.long, line...)
		}
		line = s.long
	}
	switch err {
	case nil:
		return bytes.TrimSuffix(line[:len(line)-1], []byte("\r")), true, nil
	case io.EOF, bufio.ErrBufferFull:
		return line, false, nil
	}
	return nil, false, err
}

// check refuses a line that is surely not meant as one entry, and warns of one that may not be.
func (s *splitter) check(line []byte, ended bool) error {
	hasReturn := bytes.IndexByte(line, '\r') >= 0
	switch {
	case hasReturn && !ended && s.number == 1:
		return errCarriageReturns
	case len(line) > maxLine:
		return errLongLine
	case s.number == 1 && (string(line) == "[" || string(line) == "{"):
		s.say("warning: this looks like indented JSON, but each line becomes an entry. jq -c writes JSON Lines")
	case s.number == 1 && row.IsEntry(string(line)):
		s.say("warning: these are entries as walle tail --json prints them, and each is appended whole, with its id. " +
			"walle append --format jsonl appends only their data")
	case hasReturn && !s.warned:
		s.warned = true
		s.say(fmt.Sprintf("warning: line %d has a carriage return that ends no line. It stays in the entry", s.number))
	}
	switch {
	case ended:
		return nil
	case s.growing():
		return fmt.Errorf("%w: it has no line ending, and the file is still being written", errUnfinished)
	case copyformat.IsCutOffJSON(line):
		return fmt.Errorf("%w: it ends in the middle of a JSON value. To append it anyway, add a line ending",
			errUnfinished)
	}
	s.say(fmt.Sprintf("warning: line %d, the last one, has no line ending. It is taken as complete", s.number))
	return nil
}
