// Package interrupt turns SIGINT and SIGTERM into the end of a context, and distinguishes the real end of an input
// from an interrupt.
//
// Ctrl-C reaches every program of a pipeline. So in "producer | walle append log":
//
//  1. The kernel queues SIGINT for both programs.
//  2. The producer dies in the middle of a line, which closes the pipe.
//  3. One thread of walle reads the end of the input, while another one has yet to handle the signal.
//
// A service manager signals one process after the other, so the signal may even be sent after the end of the input.
//
// If walle took this for the real end of its input, it would store the cut-off line. So a command that stores its input
// reads it through Reader.
//
// To test it: go test ./cmd/walle/internal/interrupt
package interrupt

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// Err is the error of a command that a signal has ended.
var Err = errors.New("interrupted")

// receivedKey is the context's key for a channel that gets the first signal, and is never drained. Unlike the context
// itself, the channel shows the signal without waiting for a goroutine to run.
type receivedKey struct{}

// Context returns a context that ends with the first signal. After that signal, or after a call of stop, a signal
// kills the process.
func Context() (ctx context.Context, stop func()) {
	signals, received := []os.Signal{os.Interrupt, syscall.SIGTERM}, make(chan os.Signal, 1)
	ctx, cancel := signal.NotifyContext(context.WithValue(context.Background(), receivedKey{}, received), signals...)
	signal.Notify(received, signals...)
	stop = func() {
		cancel()
		signal.Stop(received)
	}
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// signalLag is the longest expected delay between the death of a pipe's writer and the same signal reaching this
// process.
const signalLag = 100 * time.Millisecond

// Reader returns a reader that ends with Err instead of io.EOF if ctx has ended, or if a signal that ends ctx was sent
// before the end of the input. If a pipe ends within a line, the reader also waits a moment for such a signal.
func Reader(ctx context.Context, from io.Reader) io.Reader { return &reader{ctx: ctx, from: from} }

type reader struct {
	ctx     context.Context
	from    io.Reader
	midLine bool // the last byte so far is no line feed
}

func isPipe(r io.Reader) bool {
	file, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if n > 0 {
		r.midLine = p[n-1] != '\n'
	}
	if err != io.EOF {
		return n, err
	}
	if r.midLine && isPipe(r.from) {
		r.midLine = false
		select {
		case <-r.ctx.Done():
		case <-time.After(signalLag):
		}
	}
	if received, ok := r.ctx.Value(receivedKey{}).(chan os.Signal); ok {
		awaitDelivery()
		if len(received) > 0 {
			<-r.ctx.Done()
		}
	}
	if r.ctx.Err() != nil {
		return n, Err
	}
	return n, io.EOF
}

// marker is a signal that the process sends to itself. It is harmless, no thread of Go keeps it blocked, and the kernel
// delivers it after SIGINT and SIGTERM, because its number is higher.
const marker = syscall.SIGCHLD

// awaitDelivery returns when the signals that were sent before the call have reached their channels.
func awaitDelivery() {
	markers := make(chan os.Signal, 1)
	signal.Notify(markers, marker)
	// Stop waits until package signal has delivered all signals that its handlers have received.
	defer signal.Stop(markers)
	await := func(sendErr error) {
		if sendErr == nil {
			select {
			case <-markers:
			case <-time.After(5 * time.Second): // a thread may exit before it gets its marker
			}
		}
	}
	// Once this marker arrives, some thread has taken each earlier signal from the kernel.
	await(syscall.Kill(os.Getpid(), marker))
	// That thread may still be in its signal handler. Send each thread its own marker, which it handles only after the
	// earlier signal.
	markThreads(await)
}
