package client

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/pghost"
)

// A frozen node breaks no connection, and its kernel answers TCP keepalives. So a connection watches for silence while
// an answer is due. After a short silence it probes the node on a second connection, which tells a frozen or unreachable
// node from a slow statement. After a long one it gives up anyway: the node may be cut off from its peers.
type watchdog struct {
	probeAfter time.Duration // the receiving goroutine owns these two
	patience   time.Duration

	idle       atomic.Bool  // no answer is due
	due        atomic.Int64 // when idle last became false
	uploaded   atomic.Int64 // when a large request last made progress
	probeDelay atomic.Int64 // is added to probeAfter during a large transfer
}

// The defaults. A claim has its own.
const (
	probeAfter = 500 * time.Millisecond
	patience   = 3 * time.Second
)

var (
	errFrozen = errors.New("it does not respond")
	errLate   = errors.New("its answer is late")
)

func (w *watchdog) watch(probeAfter, patience time.Duration) {
	w.probeAfter, w.patience = probeAfter, patience
}

// expect says whether an answer is due. One is, unless this is called.
func (w *watchdog) expect(due bool) {
	if due && w.idle.Load() {
		w.due.Store(int64(now()))
	}
	w.idle.Store(!due)
}

func (c *conn) buffered() io.Reader { return bufio.NewReaderSize(c, 64<<10) }

// Read reads from the socket, and fails if the node is silent for too long.
func (c *conn) Read(p []byte) (int, error) {
	var began, alive time.Duration // of the silence; the last successful probe
	var verdict error
	for wait := c.probeAfter / 4; ; {
		_ = c.socket.SetReadDeadline(time.Now().Add(wait)) // a closed socket fails the Read, too
		n, err := c.socket.Read(p)
		switch {
		case n > 0:
			return n, nil
		case !errors.Is(err, os.ErrDeadlineExceeded) || c.closed.Load():
			return 0, err
		case verdict != nil:
			return 0, verdict
		case began == 0:
			began = now() - wait
		}
		since := max(began, time.Duration(c.due.Load()))
		switch {
		case c.idle.Load():
		case now()-max(since, time.Duration(c.uploaded.Load())) > c.patience:
			verdict = errLate
		case now()-max(since, alive) > c.probeAfter+time.Duration(c.probeDelay.Load()):
			verdict, alive = c.probe(), now()
		}
		if verdict != nil { // one more look: it may be this process that was paused
			wait = 5 * time.Millisecond
		}
	}
}

// Write writes to the socket. If that blocks, Read notices the silence.
func (c *conn) Write(p []byte) (written int, err error) {
	const chunk = 256 << 10
	for len(p) > chunk {
		n, err := c.socket.Write(p[:chunk])
		written, p = written+n, p[n:]
		if err != nil {
			return written, err
		}
		c.uploaded.Store(int64(now()))
	}
	n, err := c.socket.Write(p)
	return written + n, err
}

// probe returns errFrozen if the node does not answer on a second connection.
func (c *conn) probe() error {
	ctx, cancel := context.WithTimeout(context.Background(), c.probeAfter+min(2*c.handshake, time.Second))
	defer cancel()
	if pghost.Frozen(ctx, c.redial) {
		return errFrozen
	}
	return nil
}
