package login

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/query/pgerror"
)

const (
	// recordHandshake is the first byte that a client sends if it begins with TLS. A StartupMessage begins with its
	// length, and is never long enough to begin with this byte.
	recordHandshake = 0x16
	// applicationProtocol is PostgreSQL's name among the protocols that TLS may carry.
	applicationProtocol = "postgresql"
	// noRole is the role that the processor time of all handshakes is charged to.
	noRole = 0
)

// handshake is the outcome of a TLS handshake.
type handshake struct {
	tls.ConnectionState            // with the certificates that the client has presented, if any; they are not verified
	certs               *certs.Set // this node's certificates at the time of the handshake
}

// startDirectTLS upgrades to TLS if the client begins with a TLS handshake, without an SSLRequest.
func (p *Pending) startDirectTLS() error {
	first, err := p.reader.First()
	if err != nil || first != recordHandshake {
		return err
	}
	if err := p.startTLS(p.reader.Rest()); err != nil {
		return err
	}
	if p.tls.NegotiatedProtocol != applicationProtocol {
		// Without ALPN, the client may be speaking another protocol, and may have been redirected here by a third
		// party.
		return pgerror.Protocol("received direct SSL connection request without ALPN protocol negotiation extension")
	}
	return nil
}

// answerSSLRequest upgrades to TLS if this node has certificates.
func (p *Pending) answerSSLRequest() error {
	if p.auth.cfg.Certificates == nil {
		_, err := p.conn.Write([]byte{'N'})
		return err
	}
	if len(p.reader.Rest()) > 0 {
		// These bytes would be treated as if they had come through TLS, although anybody on the network path could
		// have injected them.
		return pgerror.Protocol("received unencrypted data after SSL request").
			WithDetail("This could be either a client-software bug " +
				"or evidence of an attempted man-in-the-middle attack.")
	}
	if _, err := p.conn.Write([]byte{'S'}); err != nil {
		return err
	}
	return p.startTLS(nil)
}

// startTLS performs the handshake. The parameter ahead holds the bytes of the handshake that have already been read.
func (p *Pending) startTLS(ahead []byte) error {
	conn, set := p.conn, p.auth.cfg.Certificates.Current()
	config := set.ServerConfig(applicationProtocol)
	// Answering the client's hello is the most expensive step of a login. Schedule it, because hundreds at once would
	// delay appends.
	turns := p.auth.cfg.Turns.NewTaker(noRole)
	defer turns.Rest()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		turns.Take(hello.Context())
		return nil, p.nextStep()
	}
	if err := conn.AcceptTLS(config, ahead, turns.Rest); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	state, _ := conn.TLS()
	p.tls = &handshake{state, set}
	p.reader.Continue(conn)
	return p.nextStep()
}

// ErrNoTLS is the error of RequestTLS if the node declines. The connection can go on without TLS.
var ErrNoTLS = errors.New("the node there has no TLS")

// RequestTLS is the other half of answerSSLRequest: this node connects to another one, and presents its certificate.
func RequestTLS(c *socket.Conn, set *certs.Set) error {
	message := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 8}, codeSSL)
	if _, err := c.Write(message); err != nil {
		return err
	}
	var answer [1]byte
	if _, err := io.ReadFull(c, answer[:]); err != nil {
		return err
	}
	if answer[0] != 'S' {
		return ErrNoTLS
	}
	return c.ConnectTLS(set.NodeConfig(applicationProtocol))
}
