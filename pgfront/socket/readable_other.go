//go:build !unix

package socket

import "net"

// readable is not known.
func readable(net.Conn) bool { return false }
