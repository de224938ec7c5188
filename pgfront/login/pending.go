package login

import (
	"errors"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgerror"
)

// Pending is a connection whose client has not logged in yet. One goroutine uses it.
type Pending struct {
	auth     *Authenticator
	conn     *socket.Conn
	reader   *wire.Reader
	hasSlot  bool       // if false, the connection is in slots.overflow
	deadline time.Time  // the deadline of the whole login
	tls      *handshake // nil without TLS

	proof       Proof
	certificate certs.Kind // the kind of certificate that the login relies on; 0 if none
	verifier    string     // the verifier of the password that the client was asked for
	tolerated   error      // why a strict node would have refused the client; nil if there is no reason
	// authenticated means that a refusal is sent after AuthenticationOk, as PostgreSQL does for an unknown database.
	// Load balancers check no further than that message.
	authenticated bool
}

// Login reads the client's startup message, and authenticates the client. After an error the connection is of no
// further use, and the client has been sent the reason if possible. A connection that only delivered a Request also
// ends with an error.
func (p *Pending) Login() (*Client, error) {
	defer p.auth.endLogin(p)
	client, err := p.login()
	if err == nil {
		return client, nil
	}
	if p.hasSlot {
		p.auth.slots.release()
	} else {
		defer p.auth.slots.leaveOverflow()
	}
	if _, refused := errors.AsType[*pgerror.Error](err); !refused && err != errOnlyRequest && p.auth.isStopping() {
		err = ErrStopping // Stop has interrupted a read
	}
	if told, ok := errors.AsType[*pgerror.Error](err); ok {
		refuse(p.conn, told, p.authenticated)
	}
	return nil, err
}

func (p *Pending) login() (*Client, error) {
	startup, err := p.readStartup()
	if err != nil {
		return nil, err
	}
	if err := p.ensureSlot(startup.User); err != nil {
		return nil, err
	}
	client, err := p.admit(startup)
	if err != nil {
		p.auth.auditRefusal(p.conn.RemoteAddr(), startup, err)
		return nil, err
	}
	p.auth.noteTolerated(p.conn.RemoteAddr(), startup.User, p.tolerated)
	return client, nil
}

// admit authenticates and authorizes a client that has a slot.
func (p *Pending) admit(startup Startup) (*Client, error) {
	a := p.auth
	// Decide only once whether the client is remote, because the name may become a name of this cluster at any time.
	self, named := a.cfg.Catalog.Cluster(startup.Database)
	known := a.cfg.Catalog.Roles()
	remote := named && !self && !startup.relayed()
	if err := p.authenticate(startup, remote); err != nil {
		return nil, err
	}
	c := &Client{Startup: startup, Conn: p.conn, Reader: p.reader, Proof: p.proof, Remote: remote, auth: a}
	if remote { // the connection to the other cluster takes a file descriptor too
		if !a.slots.tryAcquire(a.mayUseReserved(startup.User)) {
			return nil, a.slots.errFull()
		}
		return c, nil
	}
	p.authenticated = true
	// Read the roles again: the client may have delayed sending its password until after its role was locked out.
	actor, err := a.authorize(a.cfg.Catalog.Roles(), startup, p.proof)
	if err == nil {
		err = a.perRole.enter(actor.Role)
	}
	if err != nil {
		return nil, err
	}
	c.Role, c.certificate, c.known, c.verifier = actor.Role.OID, p.certificate, known.Version, p.verifier
	return c, nil
}

// stepDeadline returns the deadline for the client's next message in the login. Each of the few steps has its own
// short deadline. So a silent client soon loses its place, while a client on a slow link can still finish.
func (p *Pending) stepDeadline() time.Time {
	now := time.Now()
	patience := p.auth.backlog.patience(p.deadline.Sub(now))
	if !p.hasSlot {
		patience = min(patience, shortTimeout)
	}
	return now.Add(patience)
}

// nextStep sets the deadline for the next step before the StartupMessage. Unlike readUntil, it does not fail while
// the node is stopping, so that a Request still gets through.
func (p *Pending) nextStep() error { return p.conn.SetReadDeadline(p.stepDeadline()) }

// readUntil sets the deadline for the client's answer. It returns ErrStopping if the node is stopping.
func (p *Pending) readUntil(t time.Time) error {
	if err := p.conn.SetReadDeadline(t); err != nil {
		return err
	}
	if p.auth.isStopping() {
		return ErrStopping
	}
	return nil
}

// refuse sends a FATAL error. A failure to send it only means that the client has gone.
func refuse(conn *socket.Conn, reason *pgerror.Error, authenticated bool) {
	var out wire.Buffer
	if authenticated {
		out.Send(&pgproto3.AuthenticationOk{})
	}
	out.SendError("FATAL", reason.Printable())
	_, _ = conn.Write(out.Bytes())
}
