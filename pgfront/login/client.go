package login

import (
	"encoding/binary"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Client is a connection that has logged in, and waits for Welcome or Refuse. Its read deadline is still that of the
// login. One goroutine uses it.
type Client struct {
	Startup
	Conn   *socket.Conn
	Reader *wire.Reader // may hold what the client has sent ahead

	// Remote means that Database names another cluster. This node has not authenticated the client, and may only
	// relay it.
	Remote bool
	Role   rights.OID // 0 if Remote is set; the first superuser if the proof is ProofNone
	Proof  Proof

	auth        *Authenticator
	certificate certs.Kind // the kind of certificate that the login relied on; 0 if none
	unwatch     func()     // nil unless OnDistrust is watching the certificate
	closed      bool

	// The following fields are used by Review.
	known    replication.EntryID // the version of the rights when the login began
	verifier string              // with ProofPassword, the verifier that the password matched
}

// Proof is how a client has authenticated, as the audit trail names it.
type Proof string

const (
	ProofNone        Proof = "none"     // the client acts as the first superuser, whatever its name
	ProofName        Proof = "name"     // the client has only named a role that has no password
	ProofLoopback    Proof = "loopback" // see Config.AdmitLocalWalle
	ProofCertificate Proof = "certificate"
	ProofPassword    Proof = "password"
)

// Welcome writes the final messages of the login to the buffer.
func (c *Client) Welcome(out *wire.Buffer) {
	if c.minor > 0 || len(c.unknown) > 0 { // NegotiateProtocolVersion: the client asks for more than this node knows
		buf, mark := out.Begin('v')
		buf = binary.BigEndian.AppendUint32(buf, protocolMajor<<16)
		buf = binary.BigEndian.AppendUint32(buf, uint32(len(c.unknown)))
		for _, name := range c.unknown {
			buf = append(append(buf, name...), 0)
		}
		out.End(buf, mark)
	}
	out.Send(&pgproto3.AuthenticationOk{})
}

// Refuse tells a client that has logged in why it gets no session.
func (c *Client) Refuse(reason *pgerror.Error) {
	c.auth.auditRefusal(c.Conn.RemoteAddr(), c.Startup, reason)
	refuse(c.Conn, reason, !c.Remote && reason.Code != pgerrcode.CannotConnectNow)
}

// OnDistrust arranges for the given function to be called if the CA of the client's certificate is retired before
// Close. It does nothing if the login did not rely on a certificate. The function may be called on any goroutine, and
// must not block.
func (c *Client) OnDistrust(end func(farewell *pgerror.Error)) {
	if c.certificate == 0 {
		return
	}
	state, _ := c.Conn.TLS()
	c.unwatch = c.auth.cfg.Certificates.Watch(state.PeerCertificates, c.certificate, func(reason error) {
		end(pgerror.Newf(pgerrcode.AdminShutdown,
			"terminating connection because its certificate is no longer trusted").
			WithDetail("Cause: %v.", reason).WithHint("Connect with a certificate of the new CA."))
	})
}

// Close gives back the client's connection slots. It leaves Conn open, and may be called again.
func (c *Client) Close() {
	if c.closed {
		return
	}
	c.closed = true
	if c.unwatch != nil {
		c.unwatch()
	}
	c.auth.slots.release()
	if c.Remote {
		c.auth.slots.release()
	} else {
		c.auth.perRole.leave(c.Role)
	}
}
