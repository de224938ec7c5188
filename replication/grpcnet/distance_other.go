//go:build !linux

package grpcnet

import (
	"net"
	"time"
)

// tolerateLoss does nothing on this system, which chooses the congestion control itself.
func tolerateLoss(net.Conn, time.Duration) {}
