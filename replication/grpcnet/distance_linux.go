package grpcnet

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// tolerateLoss makes a connection with a long round trip use BBR, if the system allows that. Most
// systems use CUBIC, which takes each lost packet for congestion: with a round trip of 200 ms, and one
// packet in a hundred lost, it sends less than 100 KB/s.
func tolerateLoss(conn net.Conn, far time.Duration) {
	control(conn, func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && time.Duration(info.Rtt)*time.Microsecond >= far {
			_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
		}
	})
}

// limitSilence ends a connection whose data stay unacknowledged for so long. gRPC does that only for a bare *net.TCPConn.
func limitSilence(conn net.Conn, limit time.Duration) {
	control(conn, func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}

// control calls f with the socket of a TCP connection, unless it is closed by now.
func control(conn net.Conn, f func(fd uintptr)) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(f)
		}
	}
}
