package socket

import (
	"net"
	"time"
)

// CapUnsent limits the bytes that wait in the kernel for the other end to read, which are otherwise megabytes. Bytes
// in flight do not count, so a long link stays full. It does not change a cap that is set. Any goroutine may call it.
func (c *Conn) CapUnsent(bytes int) {
	if s := c.sender; s.raw != nil && !s.capped.Load() && !s.capped.Swap(true) {
		_ = s.raw.Control(func(fd uintptr) { capUnsent(fd, bytes) }) // fails only if the connection is closed
	}
}

// Uncap lifts the cap of CapUnsent.
func (c *Conn) Uncap() {
	if s := c.sender; s.capped.Load() {
		_ = s.raw.Control(func(fd uintptr) { capUnsent(fd, 0) }) // 0 is the system's default
		s.capped.Store(false)
	}
}

// KernelBytes returns how much the kernel holds for the connection, in both directions. To save system calls, it
// returns 0 if the queues were nearly empty at the last call and little was written since, unless the caller has
// stopped reading. Any goroutine may call it.
func (c *Conn) KernelBytes(stoppedReading bool) (bytes int64) {
	const little = 4 << 10
	s := c.sender
	most := s.queued.Load()
	if s.raw == nil || (most < little && !stoppedReading) {
		return 0
	}
	_ = s.raw.Control(func(fd uintptr) { bytes = kernelBytes(fd) }) // fails only if the connection is closed
	s.queued.Add(bytes - most)
	return bytes
}

// GiveUp fails the stalled write with a reason, as if its timeout had passed. The writer may still send a farewell. If
// that stalls too, a second call resets the connection. Any goroutine may call it.
func (c *Conn) GiveUp(reason error) {
	if c.sender.reason.Swap(&reason) != nil {
		c.Reset()
		return
	}
	_ = c.SetWriteDeadline(time.Unix(1, 0)) // fails only if the connection is closed
}

// Reset closes the connection, and frees its unsent bytes. After Close, the kernel would keep them for minutes.
func (c *Conn) Reset() {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if the connection is closed
	}
	c.Close()
}

// NoteAnswer gives a stalled write one more timeout. The kernel shows a reader's progress only in steps of up to
// megabytes, so a slow one looks stuck, but its answers show that it is not. Any goroutine may call it.
func (c *Conn) NoteAnswer() { c.sender.heard.Store(true) }

// hasAnswered reports whether NoteAnswer was called since the last call.
func hasAnswered(conn net.Conn) bool {
	s := senderOf(conn)
	return s != nil && s.heard.Swap(false)
}

// reasonOf returns what GiveUp was called with, or nil.
func reasonOf(conn net.Conn) error {
	if s := senderOf(conn); s != nil && s.reason.Load() != nil {
		return *s.reason.Load()
	}
	return nil
}

func senderOf(conn net.Conn) *sender {
	if c, ok := conn.(*Conn); ok {
		return c.sender
	}
	s, _ := conn.(*sender)
	return s
}
