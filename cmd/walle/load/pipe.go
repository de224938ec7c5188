package load

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/load/table"
)

// headStart is how long a pipe is read before its rows decide which columns the load supplies. A pipe that has ended
// by then is treated like a file.
const headStart = 2 * time.Second

// pipe is an input that can be read only once. A goroutine reads it ahead, because a read cannot be interrupted. That
// goroutine ends with the input, or with the process.
type pipe struct {
	chunks chan []byte
	err    error  // why chunks is closed; io.EOF at the end of the input
	unread []byte // of the last chunk
}

func openPipe(ctx context.Context, name string) *pipe {
	p := &pipe{chunks: make(chan []byte, 1)}
	go func() {
		defer close(p.chunks)
		file := os.Stdin
		if name != stdin {
			if file, p.err = os.Open(name); p.err != nil {
				return
			}
			defer file.Close()
		}
		from := interrupt.Reader(ctx, file)
		for buf := make([]byte, readSize); p.err == nil; {
			var n int
			if n, p.err = from.Read(buf); n > 0 {
				p.chunks <- append([]byte(nil), buf[:n]...)
			}
		}
	}()
	return p
}

func (p *pipe) Read(to []byte) (int, error) {
	if len(p.unread) == 0 {
		if p.unread = <-p.chunks; p.unread == nil {
			return 0, p.err
		}
	}
	n := copy(to, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}

// keep copies more of a pipe to a temporary file, which the caller must close. It stops at the end of the pipe. If the
// duration patience is not 0, keep also stops that long after the first new bytes arrive.
func (in *input) keep(ctx context.Context, patience time.Duration) (err error) {
	if in.kept == nil {
		if in.kept, err = os.CreateTemp("", "walle-load-"); err != nil {
			return err
		}
		if err := os.Remove(in.kept.Name()); err != nil {
			return err
		}
		in.rest = openPipe(ctx, in.name)
	}
	var timeUp <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeUp:
			return nil
		case chunk, open := <-in.rest.chunks:
			if !open && in.rest.err != io.EOF {
				return in.rest.err
			}
			if !open {
				in.rest = nil
				in.info, err = in.kept.Stat()
				return err
			}
			if _, err := in.kept.Write(chunk); err != nil {
				return err
			}
			if timeUp == nil && patience > 0 {
				timeUp = time.After(patience)
			}
		}
	}
}

// keepBeginning copies enough of a pipe to tell which columns it supplies: at least one row, and enough to show how
// its numbers and dates are written. It cannot wait for the end, since a pipe such as that of tail -F never ends.
func (p *preparation) keepBeginning(ctx context.Context, in *input, columns []table.Column) error {
	for patience := headStart; ; {
		if err := in.keep(ctx, patience); err != nil || in.rest == nil {
			return err
		}
		in.rows = table.NewLenientConverter(columns, p.table.Options)
		r, progress := p.quietPass(true, "finding columns")
		switch err := r.check(ctx, []input{*in}, progress); {
		case errors.Is(err, table.ErrAmbiguous):
			if patience == headStart {
				p.say(err.Error() + ". Meanwhile the load waits for a value that decides")
			}
			patience *= 2
		case err != nil, r.tally.Rows > 0: // the full check will report the error, if it is real
			return ctx.Err()
		}
	}
}

// errReader fails every read.
type errReader struct{ err error }

func (r errReader) Read([]byte) (int, error) { return 0, r.err }

func closeKept(inputs []input) {
	for _, in := range inputs {
		if in.kept != nil {
			in.kept.Close()
		}
	}
}
