package socket

import (
	"net"
	"time"
)

// Keepalive says how a connection notices that its other end is gone.
type Keepalive struct {
	Probes      net.KeepAliveConfig
	UserTimeout time.Duration // 0 is the system's default
}

// MaxProbes is how many unanswered keepalives Linux can send.
const MaxProbes = 127

// maxSilence is how long a connection may be silent before it counts as dead. It is 0, for no limit, if probes are off, or
// if UserTimeout is set and the kernel therefore detects a dead peer itself.
func (k Keepalive) maxSilence() time.Duration {
	if !k.Probes.Enable || k.UserTimeout > 0 {
		return 0
	}
	return k.Probes.Idle + time.Duration(k.Probes.Count)*k.Probes.Interval
}

// Tune applies k to the connection.
func (c *Conn) Tune(k Keepalive) {
	if k == c.keepalive {
		return
	}
	c.keepalive = k
	c.maxSilence.Store(int64(k.maxSilence()))
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		// An error means that the connection is broken, which the next read reports.
		_ = tcp.SetKeepAliveConfig(k.Probes)
		tuneRetries(tcp, k)
	}
}

// Dead reports whether the peer has left data unacknowledged for longer than the keepalive settings allow. Any
// goroutine may call it.
//
// TCP keepalives alone are not enough, because the kernel sends them only on idle connections. While it has data to
// retransmit, or the peer's window is full, it keeps trying for a quarter of an hour or more. A dead client would
// keep its claim for all that time.
func (c *Conn) Dead() (silent time.Duration, dead bool) {
	tcp, ok := c.Conn.(*net.TCPConn)
	limit := time.Duration(c.maxSilence.Load())
	if !ok || limit == 0 {
		return 0, false
	}
	silent = unacknowledged(tcp)
	return silent, silent > limit
}
