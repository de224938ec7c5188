//go:build !linux

package grpcnet

import (
	"net"
	"time"
)

// tolerateLoss does nothing: the system chooses.
func tolerateLoss(net.Conn, time.Duration) {}

// limitSilence does nothing: keepalives find a dead connection.
func limitSilence(net.Conn, time.Duration) {}
