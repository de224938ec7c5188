//go:build !unix

package socket

import (
	"errors"
	"net"
	"syscall"
)

func rawConn(net.Conn) syscall.RawConn { return nil }

func writeSome(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
