package socket

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// unacknowledged returns how long the peer has been silent while it owes an answer to data or to window probes. It
// returns 0 if the peer owes no answer. A live client that merely does not read still answers each probe.
func unacknowledged(tcp *net.TCPConn) time.Duration {
	info := tcpInfo(tcp)
	if info == nil || !owesAnswer(info) {
		return 0
	}
	return time.Duration(info.Last_ack_recv) * time.Millisecond
}

// owesAnswer reports whether the peer has missed a retransmission or several window probes. It ignores Unacked, which
// can stay high for a live client. A client that is short of memory drops segments and closes its window. Linux then
// resends those segments as window probes, up to two minutes apart, and does not count them in Retransmits.
func owesAnswer(info *unix.TCPInfo) bool {
	return info.Retransmits > 0 || info.Probes >= lostWindowProbes
}

// lostWindowProbes is how many window probes in a row must be unanswered. A single one proves nothing: probes may be
// two minutes apart, and the answer to the last one may be on its way.
const lostWindowProbes = 3

// tuneRetries sets TCP_USER_TIMEOUT. It also sets TCP_RTO_MAX_MS, which keeps window probes so frequent that a dead client
// misses lostWindowProbes of them within k.maxSilence. Linux before 6.15 lacks TCP_RTO_MAX_MS, and lets the interval
// between probes double up to two minutes.
func tuneRetries(conn *net.TCPConn, k Keepalive) {
	interval := 2 * time.Minute
	if silence := k.maxSilence(); silence > 0 {
		interval = min(max(silence/(lostWindowProbes+1), time.Second), interval)
	}
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(k.UserTimeout.Milliseconds()))
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, int(interval.Milliseconds()))
		})
	}
}
