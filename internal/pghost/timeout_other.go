//go:build !linux

package pghost

import "net"

// setUserTimeout has no effect on this system, as in libpq.
func setUserTimeout(*net.TCPConn, int) error { return nil }
