//go:build unix && (!linux || race)

package quiet

import "syscall"

// These calls are ordinary ones. Other systems have no stable raw calls, and the race detector has to see the transfers.

// Read is syscall.Read for a descriptor that does not block. With an error it returns 0.
func Read(fd uintptr, p []byte) (int, error) { return call(syscall.Read, fd, p) }

// Write is like Read.
func Write(fd uintptr, p []byte) (int, error) { return call(syscall.Write, fd, p) }

// Peek is like Read, but leaves the data in the socket.
func Peek(fd uintptr, p []byte) (int, error) { return call(peek, fd, p) }

func peek(fd int, p []byte) (int, error) {
	n, _, err := syscall.Recvfrom(fd, p, syscall.MSG_PEEK)
	return n, err
}

func call(do func(int, []byte) (int, error), fd uintptr, p []byte) (int, error) {
	for {
		if n, err := do(int(fd), p); err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}
