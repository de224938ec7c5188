package output

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/walle-log/walle/internal/backoff"
)

// ErrNoReader means that the output is a pipe which its reader has closed.
var ErrNoReader = errors.New("the output has no reader")

const readerCheckEvery = 200 * time.Millisecond

// WhileRead calls work, and cancels it with ErrNoReader if the output loses its reader. SIGPIPE is not enough for a
// command that waits for something to print, because only a write raises it.
func (p Printer) WhileRead(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for backoff.Sleep(ctx, readerCheckEvery) {
			if IsBroken(p.Out) {
				cancel(ErrNoReader)
			}
		}
	})
	err := work(ctx)
	cancel(nil)
	watcher.Wait()
	if context.Cause(ctx) == ErrNoReader {
		return ErrNoReader
	}
	return err
}

// IsBroken reports whether an output has lost its reader.
func IsBroken(out io.Writer) bool {
	file, ok := out.(*os.File)
	if !ok {
		return false
	}
	polled := []unix.PollFd{{Fd: int32(file.Fd()), Events: unix.POLLOUT}}
	_, err := unix.Poll(polled, 0)
	return err == nil && polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}
