package socket

import (
	"cmp"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// sender writes to a TCP connection, and detects when a write has to wait for the peer. A write's duration would not
// show that, because a large write takes long even if the client reads.
type sender struct {
	net.Conn
	raw     syscall.RawConn       // nil if writes must go through Conn, where stalls are not noticed
	attempt func(fd uintptr) bool // writeRest as a method value, which saves an allocation for each write
	stalled atomic.Pointer[time.Time]
	stalls  atomic.Int64          // see StalledInAll
	reason  atomic.Pointer[error] // see GiveUp
	heard   atomic.Bool           // see NoteAnswer
	capped  atomic.Bool           // see CapUnsent
	queued  atomic.Int64          // the last result of KernelBytes, plus the bytes written since

	mu      sync.Mutex // held during a write; guards what follows
	onStall func()
	rest    []byte
	err     error
}

func newSender(conn net.Conn) *sender {
	s := &sender{Conn: conn, raw: rawConn(conn), onStall: func() {}}
	s.attempt = s.writeRest
	return s
}

func (s *sender) Write(p []byte) (int, error) {
	if s.raw == nil {
		return s.Conn.Write(p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rest, s.err = p, nil
	err := s.raw.Write(s.attempt)
	n := len(p) - len(s.rest)
	s.rest = nil
	s.setStalled(nil)
	return n, cmp.Or(err, s.err)
}

// writeRest writes as much of the remaining data as the socket takes. It returns false if it has to be called again
// once the socket has room.
func (s *sender) writeRest(fd uintptr) (done bool) {
	for len(s.rest) > 0 && s.err == nil {
		var n int
		n, s.err = writeSome(fd, s.rest)
		s.rest = s.rest[n:]
		s.queued.Add(int64(n))
		if n == 0 && s.err == nil {
			s.setStalled(new(time.Now()))
			s.onStall()
			return false
		}
	}
	return true
}

func (s *sender) setStalled(since *time.Time) {
	if before := s.stalled.Swap(since); before != nil {
		s.stalls.Add(int64(time.Since(*before)))
	}
}

// StalledInAll returns the total time that past writes have waited for the other end. Any goroutine may call it.
func (c *Conn) StalledInAll() time.Duration { return time.Duration(c.sender.stalls.Load()) }

// OnStall sets a function that a write calls before it waits for the other end. The function must not write.
func (c *Conn) OnStall(f func()) {
	c.sender.mu.Lock()
	defer c.sender.mu.Unlock()
	c.sender.onStall = f
}

// Stalled returns for how long a write has made no progress, or 0. Any goroutine may call it.
func (c *Conn) Stalled() time.Duration {
	if since := c.sender.stalled.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}
