package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"sync/atomic"

	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/load/table"
)

// stdin is the name of the standard input.
const stdin = "-"

// input is one argument of the command.
type input struct {
	ctx  context.Context // the command's context; after an interrupt, the end of a pipe is an error
	name string
	// The file's state when the command began; nil for input that can be read only once, such as a pipe.
	info fs.FileInfo
	kept *os.File         // a copy of a pipe, or of its beginning; or nil
	rest *pipe            // what follows kept; nil if the pipe has ended
	rows *table.Converter // nil for a stream of bytes

	anyLines bool // see splitter
}

func findInputs(ctx context.Context, names []string) (inputs []input, err error) {
	for _, name := range names {
		in := input{ctx: ctx, name: name}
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

// A parser calls yield with each line or row of a text. It returns errStopped if yield returns false.
type parser func(text table.Source, yield func([]byte) bool) error

// repeatable reports whether the input, or its beginning, can be read more than once.
func (in input) repeatable() bool { return in.info != nil || in.kept != nil }

// stamp returns the file's size and modification time, which change when the file is written. It is "" for a pipe.
func (in input) stamp() string {
	if in.info == nil || in.kept != nil {
		return ""
	}
	return fmt.Sprint(in.info.Size(), " ", in.info.ModTime().UnixNano())
}

func (in input) parser() parser {
	if in.rows != nil {
		return in.rows.Rows
	}
	return splitter{anyLines: in.anyLines}.split
}

// reader reads the lines of inputs, or their rows for a stream with columns.
type reader struct {
	say     func(text string)
	columns bool          // the stream has columns
	bytes   atomic.Uint64 // read from the inputs, before decompression
	partial bool          // stop where the copy of a pipe ends
	tally   table.Tally   // counts the lines of tables; only the reading goroutine may use it until that has finished
}

// check reads the files among the inputs to their end, so that a bad one is refused before anything is appended. An
// append cannot be undone, and damage to a compressed file may show only in the checksum at its end.
func (r *reader) check(ctx context.Context, inputs []input, progress func()) (err error) {
	for _, in := range inputs {
		if !in.repeatable() {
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

// scan runs a parser over a whole input, unless the command is interrupted.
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
	if errors.Is(err, errUnfinished) { // the lines before the unfinished one can be appended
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
	from := interrupt.Reader(in.ctx, file)
	if in.repeatable() { // on macOS /dev/stdin keeps its offset when it is opened again
		from = io.NewSectionReader(file, 0, math.MaxInt64)
	}
	checked := in.info != nil && !changed()
	if in.rest != nil && r.partial {
		from, checked = io.MultiReader(from, errReader{errUnfinished}), true
	} else if in.rest != nil {
		from = io.MultiReader(from, in.rest)
	}
	how := decoding{checked: checked, columns: r.columns, say: say}
	text, release, err := how.decode(counted{from, &r.bytes})
	if err == nil {
		defer release()
		text.Growing, text.Tally = changed, &r.tally
		err = parse(text, yield)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// account tells the user which lines were skipped, joined or left out. The inputs must have been read.
func (r *reader) account() {
	for _, text := range r.tally.Summary() {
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
