// Package connlimit bounds the connections of a port that anybody can reach, so that they cannot take the files
// and the memory of a node.
//
// A full Listener does not refuse a new connection, but closes an older one. Otherwise a client that forgets its
// connections would keep out health checks and the other nodes for good.
//
// To test it: go test ./internal/connlimit
package connlimit

import (
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// grace is how long a new connection, or a request, is safe from being closed.
	grace = time.Second
	// pollEvery is how often a full Listener looks for room.
	pollEvery = 10 * time.Millisecond
)

// Listener limits the number of open connections. Exempt connections do not count, nor does the one connection
// that is waiting for room. It is safe for concurrent use.
//
// It does not wrap its connections, because gRPC reads and tunes only a plain *net.TCPConn well. So its methods
// identify a connection by its remote address, which is also visible through TLS.
type Listener struct {
	net.Listener
	most int

	mu      sync.Mutex // guards counted
	counted []*counted
}

type counted struct {
	conn      net.Conn
	file      syscall.RawConn
	remote    string
	busy      bool
	safeUntil time.Time
}

func (c *counted) isClosed() bool { return c.file.Control(func(uintptr) {}) != nil }

// New wraps l, and allows at most the given number of connections.
func New(l net.Listener, most int) *Listener { return &Listener{Listener: l, most: most} }

// Accept returns the next connection once there is room for it, which takes about a second at most.
func (l *Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	socket, ok := conn.(syscall.Conn)
	if err != nil || !ok { // a connection within the process takes no file
		return conn, err
	}
	file, err := socket.SyscallConn()
	if err != nil {
		conn.Close()
		return nil, err
	}
	for c := (&counted{conn: conn, file: file, remote: conn.RemoteAddr().String()}); !l.add(c); {
		time.Sleep(pollEvery)
	}
	return conn, nil
}

// add counts a connection, unless there is no room for it yet. To make room, add closes a busy connection only if all
// connections are busy.
func (l *Listener) add(c *counted) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counted = slices.DeleteFunc(l.counted, (*counted).isClosed)
	if len(l.counted) >= l.most {
		oldest := slices.MinFunc(l.counted, firstToClose)
		if time.Now().Before(oldest.safeUntil) {
			return false
		}
		oldest.conn.Close()
		l.removeLocked(oldest.remote)
	}
	c.safeUntil = time.Now().Add(grace)
	l.counted = append(l.counted, c)
	return true
}

func firstToClose(a, b *counted) int {
	switch {
	case a.busy == b.busy:
		return a.safeUntil.Compare(b.safeUntil)
	case a.busy:
		return 1
	}
	return -1
}

// NoteBusy says that a request has begun on a connection.
func (l *Listener) NoteBusy(remote net.Addr) { l.note(remote, true, grace) }

// NoteIdle says that the request on a connection has been answered. From then on, the client has to expect that the
// listener closes the connection.
func (l *Listener) NoteIdle(remote net.Addr) { l.note(remote, false, 0) }

func (l *Listener) note(remote net.Addr, busy bool, safeFor time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	address := remote.String()
	for _, c := range l.counted {
		if c.remote == address {
			c.busy, c.safeUntil = busy, time.Now().Add(safeFor)
		}
	}
}

// Exempt stops counting a connection, which is then never closed. The caller bounds the number of such connections.
func (l *Listener) Exempt(remote net.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeLocked(remote.String())
}

func (l *Listener) removeLocked(remote string) {
	l.counted = slices.DeleteFunc(l.counted, func(c *counted) bool { return c.remote == remote })
}
