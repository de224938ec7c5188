package port

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// socket reserves a port by being bound to it.
type socket int

// bind binds a socket to a port that no other socket uses, and sets SO_REUSEADDR only afterwards. A server can
// then still listen on the port: Linux allows that if the server sets SO_REUSEADDR too, as servers do, and all
// other sockets of the port have set it and are not listening.
func bind(port int) (socket, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	err = syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}})
	if err == nil {
		err = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	}
	if err != nil {
		return 0, errors.Join(fmt.Errorf("port %d: %w", port, err), syscall.Close(fd))
	}
	return socket(fd), nil
}

func (s socket) close() error { return os.NewSyscallError("close", syscall.Close(int(s))) }
