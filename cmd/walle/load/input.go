package load

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"sync/atomic"

	"github.com/walle-log/walle/cmd/walle/load/table"
)

// stdin is the name of the standard input.
const stdin = "-"

// input is one argument of the command.
type input struct {
	name string
	info fs.FileInfo      // when the command began; nil for what can be read only once, such as a pipe
	kept *os.File         // a copy of a pipe, or nil
	rows *table.Converter // nil for a stream of bytes
}

func findInputs(names []string) (inputs []input, err error) {
	for _, name := range names {
		in := input{name: name}
		if name != stdin {
			info, err := os.Stat(name)
			switch {
			case err != nil:
				return nil, err
			case info.IsDir():
				return nil, fmt.Errorf("%s is a directory", name)
			case info.Mode().IsRegular():
				in.info = info
			}
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

// keep copies an input that can be read only once to a temporary file, which the caller must close.
func (in *input) keep(ctx context.Context) (err error) {
	if in.kept, err = os.CreateTemp("", "walle-load-"); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func(name string, to *os.File) { // a read from a pipe cannot be interrupted
		from, err := os.Stdin, os.Remove(to.Name())
		if err == nil && name != stdin {
			if from, err = os.Open(name); err == nil {
				defer from.Close()
			}
		}
		if err == nil {
			_, err = io.Copy(to, from)
		}
		done <- err
	}(in.name, in.kept)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err = <-done:
	}
	if err == nil {
		in.info, err = in.kept.Stat()
	}
	return err
}

// A parser calls yield with each line or row of a text. It returns errStopped if that returns false.
type parser func(text table.Source, yield func([]byte) bool) error

func parseLines(text table.Source, yield func([]byte) bool) error {
	return (&splitter{text: bufio.NewReaderSize(text.Text, readSize), say: text.Say, growing: text.Growing}).split(yield)
}

func (in input) parser() parser {
	if in.rows != nil {
		return in.rows.Rows
	}
	return parseLines
}

// reader reads the lines of inputs, or their rows for a stream with columns.
type reader struct {
	say     func(text string)
	columns bool          // the stream has some
	bytes   atomic.Uint64 // read from the inputs, before decompression
	tally   table.Tally   // of the lines of tables. Only the goroutine that reads may use it, until it has finished
}

// check reads the files among the inputs to their end, so that a bad one is refused before anything is appended. An
// append cannot be taken back, and the checksum of a compressed file comes last.
func (r *reader) check(ctx context.Context, inputs []input, progress func()) (err error) {
	for _, in := range inputs {
		if in.info == nil {
			continue
		}
		again := in.rows == nil
		if in.rows != nil {
			err = r.scan(ctx, in, progress, func(text table.Source, yield func([]byte) bool) (err error) {
				again, err = in.rows.Survey(text, yield)
				return err
			})
		}
		if err == nil && again {
			err = r.scan(ctx, in, progress, in.parser())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scan lets a parser read a whole input, unless the command is interrupted.
func (r *reader) scan(ctx context.Context, in input, progress func(), parse parser) error {
	lines := 0
	err := r.readOne(in, parse, func([]byte) bool {
		lines++
		if lines%1024 == 1 {
			progress()
			return ctx.Err() == nil
		}
		return true
	})
	if errors.Is(err, errUnfinished) { // the lines before that one can be appended
		err = nil
	}
	return cmp.Or(ctx.Err(), err)
}

// read calls yield with each line of the inputs until it returns false. A line is valid only during the call.
func (r *reader) read(inputs []input, yield func(line []byte) bool) error {
	for _, in := range inputs {
		if err := r.readOne(in, in.parser(), yield); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) readOne(in input, parse parser, yield func(line []byte) bool) error {
	file, name := cmp.Or(in.kept, os.Stdin), in.name
	if in.name == stdin {
		name = "standard input"
	} else if in.kept == nil {
		var err error
		if file, err = os.Open(in.name); err != nil {
			return err
		}
		defer file.Close()
	}
	changed := func() bool {
		now, err := file.Stat()
		return in.info != nil && (err != nil || now.Size() != in.info.Size() || !now.ModTime().Equal(in.info.ModTime()))
	}
	if now, _ := file.Stat(); in.info != nil && !os.SameFile(now, in.info) {
		return fmt.Errorf("%s has been replaced by another file since the command began", in.name)
	}
	say := func(text string) { r.say(name + ": " + text) }
	var from io.Reader = file
	if in.info != nil { // on macOS /dev/stdin keeps its offset when it is opened again
		from = io.NewSectionReader(file, 0, math.MaxInt64)
	}
	how := decoding{checked: in.info != nil && !changed(), utf16: r.columns, say: say}
	text, release, err := how.decode(counted{from, &r.bytes})
	if err == nil {
		defer release()
		err = parse(table.Source{Text: text, Say: say, Growing: changed, Tally: &r.tally}, yield)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// account says what has become of the lines, if some were skipped or joined. The inputs must have been read.
func (r *reader) account() {
	if text := r.tally.String(); text != "" {
		r.say(text)
	}
}

// counted counts the bytes that are read.
type counted struct {
	from  io.Reader
	bytes *atomic.Uint64
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.bytes.Add(uint64(n))
	return n, err
}
