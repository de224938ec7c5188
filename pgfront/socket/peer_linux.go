package socket

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

func peerOf(tcp *net.TCPConn) (p Peer, ok bool) {
	info := tcpInfo(tcp)
	if info == nil || info.Bytes_received == 0 { // an old kernel, or a sandbox, counts nothing
		return p, false
	}
	return Peer{
		Closed:   info.State != unix.BPF_TCP_ESTABLISHED,
		Quiet:    time.Duration(info.Last_data_recv) * time.Millisecond,
		Unread:   unread(tcp),
		Blocked:  info.Unacked == 0 && info.Notsent_bytes > 0,
		Received: info.Bytes_received, Acknowledged: info.Bytes_acked,
		Retransmitting: info.Retransmits > 0,
	}, true
}

// unread returns how many received bytes wait in the kernel. It returns 0 if the connection has been closed.
func unread(tcp *net.TCPConn) uint64 {
	var n uint32
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetUint32(int(fd), unix.SIOCINQ) })
	}
	return uint64(n)
}

// tcpInfo returns the kernel's TCP_INFO for a connection. It returns nil if the connection has been closed.
func tcpInfo(tcp *net.TCPConn) (info *unix.TCPInfo) {
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { info, _ = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	}
	return info
}
