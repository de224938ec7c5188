package publish

import (
	"bytes"
	"context"
	"io"

	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
)

// pipeSize is the most that one read gets from a pipe.
const pipeSize = 64 << 10

// readAhead goes on reading an input while the command waits for a commit. Without it, a producer would stall at a
// full pipe, and no batch could be larger than the pipe's buffer.
type readAhead struct {
	parts chan []byte // when it is full, the reading pauses
	err   error       // what has ended the input; it is set before parts is closed
	rest  []byte      // the unread bytes of the last part that was received
}

// newReadAhead starts a goroutine that nothing waits for, because a read of a pipe cannot be interrupted.
func newReadAhead(ctx context.Context, in io.Reader) *readAhead {
	r := &readAhead{parts: make(chan []byte, bufferSize/pipeSize)}
	go func() {
		defer close(r.parts)
		for buf := make([]byte, pipeSize); r.err == nil; {
			var n int
			if n, r.err = in.Read(buf); n == 0 {
				continue
			}
			select {
			case r.parts <- bytes.Clone(buf[:n]):
			case <-ctx.Done():
				r.err = interrupt.Err
			}
		}
	}()
	return r
}

// Read waits for input, and returns all that has arrived and fits.
func (r *readAhead) Read(p []byte) (n int, _ error) {
	for n < len(p) && (n == 0 || len(r.rest) > 0 || len(r.parts) > 0) {
		if len(r.rest) == 0 {
			var open bool
			if r.rest, open = <-r.parts; !open {
				return n, r.err
			}
		}
		copied := copy(p[n:], r.rest)
		n, r.rest = n+copied, r.rest[copied:]
	}
	return n, nil
}
