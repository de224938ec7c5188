package grpcnet

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// tolerateLoss makes a connection with a long round trip use BBR, if the system allows that. Most systems use CUBIC,
// which takes each lost packet for congestion: with a round trip of 200 ms, and one packet in a hundred lost, CUBIC
// sends less than 100 KB/s.
func tolerateLoss(conn net.Conn, far time.Duration) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return // closed by now
	}
	_ = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && time.Duration(info.Rtt)*time.Microsecond >= far {
			_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
		}
	})
}
