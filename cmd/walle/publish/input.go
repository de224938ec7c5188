package publish

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/internal/usertext"
	"github.com/walle-log/walle/query/copyformat"
)

const (
	maxEntry   = 16 << 20
	bufferSize = 256 << 10
	maxValues  = 10_000 // the most values in a batch; even a row of the widest stream has fewer
)

var (
	errTooLarge = errors.New("an entry can have at most 16 MiB")
	errCutOff   = errors.New("the input ends in the middle of a JSON value. To append that line anyway, add a line ending")
)

// interruptible returns the result of a read, unless ctx ends first. In that case the read stays blocked until the
// program exits.
func interruptible[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var value, zero T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return zero, interrupt.Err
	}
}

func (t *target) readWhole(ctx context.Context, in io.Reader) ([]row, error) {
	text, err := interruptible(ctx, func() ([]byte, error) { return io.ReadAll(io.LimitReader(in, maxEntry+1)) })
	switch {
	case err != nil:
		return nil, err
	case len(text) > maxEntry:
		return nil, errTooLarge
	}
	r, err := t.parseEntry(text)
	return []row{r}, err
}

// appendLines appends lines until the input ends. An error says how many lines were appended.
func (w *writer) appendLines(ctx context.Context, in io.Reader) error {
	r := &batcher{lines: usertext.NewLines(newReadAhead(ctx, in), maxEntry)}
	for next := 1; ; { // the number of the first line that is not appended
		lines, readErr := interruptible(ctx, func() ([][]byte, error) { return r.next(maxValues / len(w.target.declared)) })
		rows, parsed, parseErr := w.target.parseLines(lines)
		if len(rows) > 0 {
			if err := w.insert(ctx, rows); err != nil {
				return fmt.Errorf("%s: %w\n%s", lineRange(next, next+parsed-1), err, w.progress(next))
			}
		}
		next += parsed
		switch err := cmp.Or(parseErr, readErr, ctx.Err()); {
		case err == io.EOF:
			return nil
		case err == context.Canceled, err == interrupt.Err:
			return fmt.Errorf("%w\n%s", interrupt.Err, w.progress(next))
		case err != nil:
			return fmt.Errorf("line %d: %w\n%s", next, err, w.progress(next))
		}
	}
}

func lineRange(first, last int) string {
	if first == last {
		return fmt.Sprintf("line %d", first)
	}
	return fmt.Sprintf("lines %d to %d", first, last)
}

func (w *writer) progress(next int) string { return fmt.Sprintf("before line %d: %s", next, w.done) }

// parseLines stops at the first bad line, and tells how many came before it.
func (t *target) parseLines(lines [][]byte) (rows []row, parsed int, err error) {
	for i, line := range lines {
		if t.takesObjects() && len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		r, err := t.parseEntry(line)
		if err != nil {
			return rows, i, err
		}
		rows = append(rows, r)
	}
	return rows, len(lines), nil
}

// batcher reads the lines of an input in batches.
type batcher struct {
	lines *usertext.Lines
	begun bool // the first line has been read
}

// next waits for a line, and returns it together with any further lines that have already arrived. It may return both
// lines and an error.
func (b *batcher) next(limit int) (lines [][]byte, err error) {
	for size := 0; ; {
		line, ended, err := b.lines.Next()
		if err == bufio.ErrTooLong {
			err = errTooLarge
		}
		if err == nil && !b.begun {
			b.begun = true
			line, err = withoutMark(line, ended)
		}
		if err == nil && !ended && copyformat.IsCutOffJSON(line) {
			err = errCutOff
		}
		if err != nil {
			return lines, err
		}
		lines, size = append(lines, bytes.Clone(line)), size+len(line)
		if len(lines) >= limit || size > bufferSize || !b.lines.Ready() {
			return lines, nil
		}
	}
}

// withoutMark removes a byte order mark from the first line, as COPY … (FORMAT lines) does. usertext.NewReader is not
// used, because it would hold back a first line of one character, perhaps for hours.
func withoutMark(line []byte, ended bool) ([]byte, error) {
	line, ok := copyformat.TrimMark(line)
	switch {
	case !ok:
		return nil, errors.New("the input seems to be UTF-16. Convert it first: iconv -f UTF-16 -t UTF-8. If it is not, " +
			"put the byte order mark of UTF-8 in front of it, which is skipped")
	case len(line) == 0 && !ended:
		return nil, io.EOF
	}
	return line, nil
}
