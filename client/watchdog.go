package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"
)

// watchdog makes a connection fail instead of hanging. A frozen node breaks no connection, and its kernel still
// answers TCP keepalives. So the watchdog measures how long the node is silent while an answer is due.
//
// After a short silence, probeAfter, it probes the node on a second connection, which distinguishes a frozen or
// unreachable node from a slow statement (probe.go). After a long silence, patience, it gives up anyway, because
// the node may be cut off from its peers. The connection of a claim is given up only for a better connection
// (scout.go).
//
// Both timeouts grow while the cluster is slow. A wait that was given up counts as a slow answer. So the next attempt
// waits twice as long, and a statement that is merely slow succeeds in the end.
//
// Any data that the node sends on another connection of the client makes a probe unnecessary. So a hundred waiting
// claims cost no more probes than one.
type watchdog struct {
	probeAfter  time.Duration // the receiving goroutine owns the five fields of this block
	patience    time.Duration
	maxPatience time.Duration // the limit to which patience may grow
	scout       *scout        // nil unless a lease depends on the connection
	successor   *conn         // the connection that the scout has opened; set when Read fails

	signsOfLife *atomic.Uint64 // counts the reads and probes that have succeeded, on all connections to the node

	idle       atomic.Bool  // no answer is due
	asleep     atomic.Bool  // Read waits without a deadline, because no answer is due
	due        atomic.Int64 // when idle last became false
	uploaded   atomic.Int64 // when a large request last made progress
	probeDelay atomic.Int64 // is added to probeAfter during a large transfer
}

// These are the default timeouts. A claim sets its own.
const (
	probeAfter = 500 * time.Millisecond
	patience   = 3 * time.Second
)

var (
	errFrozen = errors.New("it does not respond")
	errLate   = errors.New("it has not answered")
)

func (w *watchdog) watch(probeAfter, patience time.Duration) {
	w.watchWithin(probeAfter, patience, forever)
}

// watchWithin sets the timeouts of a connection that must be given up early enough for a lease to be renewed on
// another node.
func (w *watchdog) watchWithin(probeAfter, patience, maxPatience time.Duration) {
	w.probeAfter, w.patience, w.maxPatience = probeAfter, patience, maxPatience
}

// timeouts returns probeAfter and patience at the cluster's present pace.
func (c *conn) timeouts() (probeAfter, patience time.Duration) {
	stall := c.client.stalls.recent()
	patience = min(max(c.patience, 4*stall, 2*c.client.delays.recent()), c.maxPatience)
	return max(c.probeAfter, min(2*stall, patience/2)), patience
}

// noteSilence records a wait that has used up most of the usual patience. Shorter waits are ignored, because they
// may be intended, as when a standby waits for the claim.
func (c *conn) noteSilence(silence time.Duration) {
	if silence > c.patience/4*3 {
		c.client.delays.note(silence)
	}
}

// expect tells the watchdog whether an answer is due. A new connection assumes that one is.
func (c *conn) expect(due bool) {
	if due && c.idle.Load() {
		c.due.Store(int64(now()))
	}
	c.idle.Store(!due)
	if due && c.asleep.Swap(false) {
		_ = c.socket.SetReadDeadline(time.Now().Add(claimProbeAfter / 4)) // a closed socket fails the Read anyway
	}
}

// sleepIfIdle removes the deadline of the next read while no answer is due, and reports whether it has done so. The order
// of its steps matters: either it sees that an answer has become due, or expect sees asleep, and sets a deadline later.
func (c *conn) sleepIfIdle() bool {
	if !c.idle.Load() {
		return false
	}
	_ = c.socket.SetReadDeadline(time.Time{}) // as in expect
	c.asleep.Store(true)
	return c.idle.Load()
}

func (c *conn) buffered() io.Reader { return bufio.NewReaderSize(c, 64<<10) }

// Read reads from the socket, and fails if the node is silent for too long.
func (c *conn) Read(p []byte) (int, error) {
	s := silence{conn: c, signs: c.signsOfLife.Load()}
	defer s.end()
	for wait := c.probeAfter / 4; ; {
		if s.verdict != nil || !c.sleepIfIdle() {
			_ = c.socket.SetReadDeadline(time.Now().Add(wait)) // a closed socket fails the Read, too
		}
		n, err := c.socket.Read(p)
		switch {
		case n > 0:
			c.signsOfLife.Add(1)
			c.noteSilence(s.length)
			return n, nil
		case !errors.Is(err, os.ErrDeadlineExceeded) || c.closed.Load():
			return 0, err
		case s.verdict != nil:
			c.noteSilence(s.length)
			c.successor, s.next = s.next, nil
			return 0, fmt.Errorf("%w after %v", s.verdict, s.length.Round(time.Millisecond))
		}
		s.judge(wait)
		if s.verdict != nil { // read once more, because it may be this process that was paused
			wait = 5 * time.Millisecond
		}
	}
}

// silence is the state of one Read.
type silence struct {
	conn     *conn
	began    time.Duration // by now()
	alive    time.Duration // the node's last sign of life
	signs    uint64        // signsOfLife at that time
	length   time.Duration
	patience time.Duration

	probing, scouting inquiry
	finding           // the finding that ends the Read
}

func (s *silence) end() {
	s.probing.stop()
	s.scouting.stop()
	s.discard()
}

// judge is called after each read that has timed out. It starts a probe or a scout, or gives the connection up.
func (s *silence) judge(waited time.Duration) {
	c := s.conn
	s.began = max(cmp.Or(s.began, now()-waited), time.Duration(c.due.Load()))
	since := max(s.began, time.Duration(c.uploaded.Load()))
	if now()-since < s.length { // a transfer has made progress
		s.scouting.stop()
	}
	probeAfter, grown := c.timeouts()
	s.length, s.patience = now()-since, max(s.patience, grown)
	switch probed, ok := s.probing.maybeFinding(); {
	case c.idle.Load():
		s.length = 0
	case s.scouting.isRunning():
		s.finding, _ = s.scouting.maybeFinding()
	case probed.verdict != nil:
		s.leave(probed.verdict, since)
	case s.length > s.patience:
		s.leave(errLate, since)
	case ok || c.signsOfLife.Load() != s.signs:
		s.signs, s.alive = c.signsOfLife.Load(), now()-waited
	case !s.probing.isRunning() && now()-max(s.began, s.alive) > c.quietBeforeProbe(probeAfter):
		timeout := probeAfter + min(2*c.handshake, time.Second)
		s.probing.start(c, func(ctx context.Context) finding { return finding{verdict: c.probe(ctx, timeout)} })
	}
}

// quietBeforeProbe returns how long a silence lasts before a probe starts. While the nodes are slow, probeAfter grows.
// But a claim's connection must not start its probe much later, because moving the claim between slow nodes takes most
// of the lease.
func (c *conn) quietBeforeProbe(probeAfter time.Duration) time.Duration {
	if c.scout != nil {
		probeAfter = min(probeAfter, max(c.scout.lease/20, claimProbeAfter))
	}
	return probeAfter + time.Duration(c.probeDelay.Load())
}

// leave gives up the connection. If a lease depends on the connection, its scout first has to find a better one.
func (s *silence) leave(why error, since time.Duration) {
	c, scout := s.conn, s.conn.scout
	if scout == nil {
		s.verdict = why
		return
	}
	s.scouting.start(c, func(ctx context.Context) finding { return finding{why, scout.find(ctx, suspect{c, since, why})} })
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
