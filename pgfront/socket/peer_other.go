//go:build !linux

package socket

import "net"

func peerOf(*net.TCPConn) (p Peer, ok bool) { return p, false }
