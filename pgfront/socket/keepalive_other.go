//go:build !linux

package socket

import (
	"net"
	"time"
)

// unacknowledged returns 0, because this system does not report it.
func unacknowledged(*net.TCPConn) time.Duration { return 0 }

// tuneRetries does nothing: the system has no such options.
func tuneRetries(*net.TCPConn, Keepalive) {}
