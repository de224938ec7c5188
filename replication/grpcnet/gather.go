package grpcnet

import (
	"bufio"
	"crypto/tls"
	"net"
	"sync"
)

// gathered is a TLS connection that writes and reads several records at a time. Package tls makes a system call for
// each record of 16 KiB, and these calls would cost more than the encryption.
type gathered struct {
	*tls.Conn
	below *gather
}

// newGathered returns one end of a connection. The parameter end is tls.Client or tls.Server.
func newGathered(conn net.Conn, config *tls.Config, end func(net.Conn, *tls.Config) *tls.Conn) *gathered {
	below := &gather{Conn: conn, in: bufio.NewReaderSize(conn, ioBuffer)}
	return &gathered{Conn: end(below, config), below: below}
}

func (g *gathered) Write(p []byte) (int, error) {
	g.below.hold()
	n, err := g.Conn.Write(p)
	if failed := g.below.release(); err == nil && failed != nil {
		return 0, failed
	}
	return n, err
}

// gather is the connection below TLS.
type gather struct {
	net.Conn
	in *bufio.Reader

	mu      sync.Mutex // guards what follows; TLS may also write while it reads
	holding bool
	out     []byte // records that are written together
}

func (g *gather) Read(p []byte) (int, error) { return g.in.Read(p) }

func (g *gather) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.holding {
		return g.Conn.Write(p)
	}
	g.out = append(g.out, p...)
	return len(p), nil
}

func (g *gather) hold() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holding = true
}

// release writes the records that were held back. After an error the connection is broken, since TLS counts the
// records as sent.
func (g *gather) release() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holding = false
	_, err := g.Conn.Write(g.out)
	g.out = g.out[:0]
	return err
}
