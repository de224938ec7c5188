package socket

import (
	"net"
	"syscall"
	"time"
)

// unacknowledged returns for how long the other end has said nothing although it was sent something;
// 0 if it owes no answer. A client that is there but does not read answers, and owes none.
func unacknowledged(tcp *net.TCPConn) time.Duration {
	info := tcpInfo(tcp)
	if info == nil || info.Unacked == 0 {
		return 0
	}
	return time.Duration(info.Last_ack_recv) * time.Millisecond
}

// tcpUserTimeout is TCP_USER_TIMEOUT of linux/tcp.h.
const tcpUserTimeout = 18

// setUserTimeout bounds for how long what was sent may stay unacknowledged.
func setUserTimeout(conn *net.TCPConn, d time.Duration) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	failed := error(nil)
	err = raw.Control(func(fd uintptr) {
		failed = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(d.Milliseconds()))
	})
	if err != nil {
		return err
	}
	return failed
}
