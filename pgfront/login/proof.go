package login

import (
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/xdg-go/scram"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/query/pgerror"
)

var (
	errStarting = &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: "the database system is starting up",
		Detail: "This node does not know the roles of the cluster yet.", Hint: "Try again, or connect to another node."}
	errPlainText = &pgerror.Error{Code: pgerrcode.InvalidAuthorizationSpecification,
		Message: "this node takes only connections with TLS",
		Hint:    "Connect with sslmode=verify-full and sslrootcert=ca.crt."}
	// errNoProof is why a strict node would refuse a client that AcceptInsecure admits without authentication.
	errNoProof = errors.New("it has no certificate, and its role no password")
)

// authenticate decides whether a client is the role that it names, and sets p.proof. A remote client is one that asks
// for another cluster, and is left to that cluster's nodes to authenticate.
func (p *Pending) authenticate(startup Startup, remote bool) error {
	p.proof = ProofNone
	if p.auth.cfg.Certificates != nil && p.tls == nil {
		if err := p.tolerate(errPlainText); err != nil {
			return err
		}
	}
	switch {
	case remote:
		return nil
	case !startup.relayed() && p.auth.isLocalWalle(p.conn.RemoteAddr(), startup.User): // a relay on this machine is no local client
		p.proof = ProofLoopback
		return nil
	case p.tls == nil:
		return p.authenticateUncertified(startup.User, scram.ChannelBinding{})
	case startup.relayed():
		return p.authenticateRelayed(startup.User)
	}
	return p.authenticateDirect(startup.User)
}

// authenticateUncertified applies the rule in rule.go to a client that has no certificate for its user.
func (p *Pending) authenticateUncertified(user string, binding scram.ChannelBinding) error {
	roles, err := p.auth.knownRoles()
	if err != nil {
		return err
	}
	switch p.proof, err = p.auth.requiredProof(roles, user); {
	case err != nil:
		return err
	case p.proof == ProofPassword:
		return p.askPassword(user, roles, binding)
	case p.auth.cfg.Certificates != nil:
		return p.tolerate(errNoProof)
	}
	return nil
}

// authenticateDirect authenticates a client that was not relayed. It uses the client's certificate if the certificate
// was issued for that role.
func (p *Pending) authenticateDirect(role string) error {
	certified, complaint := p.tls.certifies(role)
	if certified {
		return p.authenticateCertified(role)
	}
	if complaint != "" && p.tls.names(role) {
		err := p.tolerate(&pgerror.Error{Code: pgerrcode.InvalidAuthorizationSpecification,
			// Package pghost matches this text.
			Message: fmt.Sprintf("certificate authentication failed for user \"%s\"", role),
			Detail:  complaint, Hint: "To use a password, connect without the certificate."})
		if err != nil {
			return err
		}
	}
	return withDetail(p.authenticateUncertified(role, p.tls.binding()), complaint)
}

// authenticateCertified admits a client with a valid certificate, after waiting until the node knows the roles. The
// first superuser need not wait, so that an operator can inspect a node that cannot read the catalog.
func (p *Pending) authenticateCertified(role string) error {
	if role != rights.BootstrapName {
		roles, err := p.auth.awaitRoles()
		if err != nil {
			return err
		}
		// While a cluster changes to TLS, a client may get its certificate before its role exists.
		if _, exists := roles.ByName(role); !exists && p.tolerate(errNoRole(role)) == nil {
			return p.authenticateUncertified(role, p.tls.binding())
		}
	}
	p.proof, p.certificate = ProofCertificate, certs.User
	return nil
}

// authenticateRelayed authenticates a client that has come through a node of another cluster. That node terminates
// the client's TLS, so neither the client's certificate nor channel binding is available.
func (p *Pending) authenticateRelayed(role string) error {
	// The relay must have a node's certificate. Otherwise a third party could send relayMark to turn channel binding
	// off.
	if _, err := p.tls.certs.Verify(p.tls.PeerCertificates, certs.Node, time.Now()); err == nil {
		p.certificate = certs.Node
	} else if err := p.tolerate(errNoRelay(err)); err != nil {
		return err
	}
	return withDetail(p.authenticateUncertified(role, scram.ChannelBinding{}),
		"The client has come through a node of another cluster, which cannot pass on a client certificate. "+
			"To use one, connect to a node of this cluster.")
}

func errNoRelay(cause error) error {
	return pgerror.Newf(pgerrcode.InvalidAuthorizationSpecification, "only a node can relay clients of another cluster").
		WithDetail("Its certificate is not accepted: %v.", cause)
}

// certifies reports whether the client has the certificate of a role. If the client has presented an unsuitable
// certificate, the result complaint says what is wrong with it.
func (h *handshake) certifies(role string) (ok bool, complaint string) {
	if len(h.PeerCertificates) == 0 {
		return false, ""
	}
	name, err := h.certs.Verify(h.PeerCertificates, certs.User, time.Now())
	switch {
	case err != nil:
		return false, fmt.Sprintf("The client's certificate is not accepted: %v.", err)
	case name != role:
		return false, fmt.Sprintf("The client's certificate is for the role \"%s\".", name)
	}
	return true, ""
}

// names reports whether the client's certificate names the role, whether or not it is valid. If it does, the client is
// not asked for a password: the client probably has none, and libpq would report the missing password instead of the
// certificate's problem. A certificate with another name may be meant for another server, since libpq picks one up from
// the home directory automatically.
func (h *handshake) names(role string) bool { return h.PeerCertificates[0].Subject.CommonName == role }

// withDetail sets the DETAIL of a wrong-password error. It returns other errors unchanged.
func withDetail(err error, detail string) error {
	if refused, ok := errors.AsType[*pgerror.Error](err); ok && IsWrongPassword(err) {
		refused.Detail = detail
	}
	return err
}
