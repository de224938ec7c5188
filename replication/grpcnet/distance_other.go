//go:build !linux

package grpcnet

import (
	"net"
	"time"
)

// tolerateLoss does nothing: the system chooses.
func tolerateLoss(net.Conn, time.Duration) {}
