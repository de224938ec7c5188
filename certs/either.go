package certs

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
)

// recordHandshake is the first byte that a client sends if it uses TLS. No HTTP request begins with this byte.
const recordHandshake = 0x16

// Peek finds out whether the client of conn uses TLS. It returns a connection to read from in place of conn.
func Peek(conn net.Conn) (secure bool, _ net.Conn, err error) {
	p := &peeked{Conn: conn, first: make([]byte, 1)}
	n, err := conn.Read(p.first)
	if n == 0 {
		return false, conn, err
	}
	return p.first[0] == recordHandshake, p, nil
}

// peeked is a connection whose first byte has already been read.
type peeked struct {
	net.Conn
	first []byte
}

func (p *peeked) Read(b []byte) (int, error) {
	if len(p.first) == 0 || len(b) == 0 {
		return p.Conn.Read(b)
	}
	b[0], p.first = p.first[0], nil
	return 1, nil
}

// ServeTLS returns a listener that requires TLS. Clients need no certificate.
func (d *Directory) ServeTLS(l net.Listener, protocols ...string) net.Listener {
	return tls.NewListener(l, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return d.Current().ServerConfig(protocols...), nil
	}})
}

// ServeEither returns a listener for connections with and without TLS. A client with TLS needs no certificate.
func (d *Directory) ServeEither(l net.Listener, protocols ...string) net.Listener {
	return &eitherListener{Listener: l, config: func() *tls.Config { return d.Current().ServerConfig(protocols...) }}
}

type eitherListener struct {
	net.Listener
	config func() *tls.Config
}

func (l *eitherListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &eitherConn{Conn: conn, through: conn, config: l.config}, nil
}

// eitherConn is a connection that may or may not use TLS. The client's first byte decides.
type eitherConn struct {
	net.Conn
	config  func() *tls.Config
	look    sync.Once
	through net.Conn // the connection that the server reads and writes; it does not change after decide
}

// decide waits for the client's first byte, on the first call only, and sets up TLS if the client uses it.
func (c *eitherConn) decide() (err error) {
	c.look.Do(func() {
		var secure bool
		if secure, c.through, err = Peek(c.Conn); secure {
			c.through = tls.Server(c.through, c.config())
		}
	})
	return err
}

// HandshakeContext and ConnectionState let net/http see the client's certificate, as on a tls.Conn.
func (c *eitherConn) HandshakeContext(ctx context.Context) error {
	err := c.decide()
	if secure, ok := c.through.(*tls.Conn); ok {
		return secure.HandshakeContext(ctx)
	}
	return err
}

// ConnectionState is the zero value for a client without TLS.
func (c *eitherConn) ConnectionState() tls.ConnectionState {
	if secure, ok := c.through.(*tls.Conn); ok {
		return secure.ConnectionState()
	}
	return tls.ConnectionState{}
}

func (c *eitherConn) Read(b []byte) (int, error) {
	if err := c.decide(); err != nil {
		return 0, err
	}
	return c.through.Read(b)
}

func (c *eitherConn) Write(b []byte) (int, error) { return c.through.Write(b) }
