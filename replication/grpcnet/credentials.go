package grpcnet

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"

	"github.com/walle-log/walle/certs"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// nodeCredentials are for connections between nodes with certificates. Both ends must present the certificate
// of a node. The hosts in it do not matter: the addresses of nodes change, and a node says in its handshake
// which one it is.
type nodeCredentials struct {
	certs *certs.Directory
	net   *Net // for counting and logging
}

// newCredentials returns the credentials for both directions.
func (n *Net) newCredentials() credentials.TransportCredentials {
	if n.cfg.Certificates == nil {
		return insecure.NewCredentials()
	}
	return &nodeCredentials{certs: n.cfg.Certificates, net: n}
}

// config returns the configuration for one connection, with the current certificates.
func (c *nodeCredentials) config() *tls.Config { return c.certs.Current().NodeConfig("h2") }

// errPlain is the error for a peer that has no certificates.
var errPlain = errors.New("the other side does not use TLS: start all nodes with --certs; if they are in use, one after the other with --accept-insecure")

func explainTLS(err error) error {
	if errors.As(err, new(tls.RecordHeaderError)) {
		return errPlain
	}
	return err
}

func (c *nodeCredentials) ClientHandshake(ctx context.Context, _ string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secure := newGathered(conn, c.config(), tls.Client)
	err := explainTLS(secure.HandshakeContext(ctx))
	if err == errPlain && c.net.cfg.AcceptInsecure {
		return c.redial(ctx, conn)
	}
	if err != nil {
		return nil, nil, err
	}
	return c.watch(secure), authInfo(secure.Conn), nil
}

// redial connects again, without TLS, to a node that does not use TLS yet and has therefore closed conn.
func (c *nodeCredentials) redial(ctx context.Context, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	to := conn.RemoteAddr().String()
	conn.Close()
	plain, err := c.net.cfg.Network.Dial(ctx, to)
	if err != nil {
		return nil, nil, err
	}
	return c.allow(plain)
}

// allow accepts a connection without TLS, and counts it.
func (c *nodeCredentials) allow(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c.net.insecure.Add(1)
	return conn, insecureInfo{credentials.CommonAuthInfo{SecurityLevel: credentials.NoSecurity}, conn}, nil
}

// insecureInfo is what gRPC knows of a connection without TLS.
type insecureInfo struct {
	credentials.CommonAuthInfo
	socket net.Conn
}

func (insecureInfo) AuthType() string { return "insecure" }

func (c *nodeCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if c.net.cfg.AcceptInsecure {
		secure, peeked, err := certs.Peek(conn)
		if err != nil {
			return nil, nil, err
		}
		if !secure {
			return c.allow(peeked)
		}
		conn = peeked
	}
	secure := newGathered(conn, c.config(), tls.Server)
	if err := secure.Handshake(); err != nil {
		if !errors.Is(err, io.EOF) { // EOF is only a port scan or a load balancer's check
			c.net.refusedConn(conn.RemoteAddr(), explainTLS(err))
		}
		return nil, nil, err
	}
	return c.watch(secure), authInfo(secure.Conn), nil
}

// watchedConn is a connection that is closed when the CA of the other node is retired.
type watchedConn struct {
	net.Conn
	stop func()
}

func (c *nodeCredentials) watch(conn *gathered) net.Conn {
	// Close the connection below TLS. Closing the TLS connection would first write an alert, and that write could block
	// if the other node does not read.
	cutOff := func(error) { conn.below.Close() }
	return &watchedConn{Conn: conn, stop: c.certs.Watch(conn.ConnectionState().PeerCertificates, certs.Node, cutOff)}
}

func (w *watchedConn) Close() error {
	w.stop()
	return w.Conn.Close()
}

func authInfo(conn *tls.Conn) credentials.AuthInfo {
	return credentials.TLSInfo{State: conn.ConnectionState(), CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}
}

func (c *nodeCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (c *nodeCredentials) Clone() credentials.TransportCredentials { return c }

// OverrideServerName has no effect: names of hosts are not checked.
func (c *nodeCredentials) OverrideServerName(string) error { return nil }
