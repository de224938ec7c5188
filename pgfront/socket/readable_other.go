//go:build !unix

package socket

import "net"

// readable returns false, because this system cannot peek at a socket.
func readable(net.Conn) bool { return false }
