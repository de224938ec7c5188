package socket

import (
	"net"
	"time"
)

// CapUnsent limits how many unsent bytes the kernel buffers for the connection, which can otherwise be megabytes.
// Bytes in flight do not count, so a high-latency link stays fully used. If a cap is already set, CapUnsent does
// nothing. Any goroutine may call it.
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

// KernelBytes returns how many bytes the kernel buffers for the connection, in both directions. To save system calls,
// it returns 0 without asking if the queues were nearly empty last time and little was written since. The parameter
// stoppedReading disables that shortcut, because input may have piled up. Any goroutine may call it.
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

// GiveUp makes a stalled write fail with the given reason, as if its timeout had passed. The session may still send a last
// error message. If that write stalls too, a second call of GiveUp resets the connection. Any goroutine may call it.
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

// NoteAnswer records that the peer has sent a message, which extends a stalled write's timeout once. The kernel
// reports a reader's progress only in steps of up to megabytes, so a slow reader would otherwise look stuck. Any
// goroutine may call it.
func (c *Conn) NoteAnswer() { c.sender.heard.Store(true) }

// hasAnswered reports whether NoteAnswer was called since the last call of hasAnswered.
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
