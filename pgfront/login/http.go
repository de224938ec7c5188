package login

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/query/pgerror"
)

// A client of the HTTP port gets no session and no connection slot. Otherwise the rules are the same as for SQL: a
// locked-out role is locked out here too, and wrong passwords on either port slow down both. The checks use the roles
// that the node has stored, even if they may be stale, because metrics matter most when a node is cut off. Only a
// node without any stored roles waits for the catalog.

// CheckCertified returns the role whose certificate a client has presented, if that role may log in.
func (a *Authenticator) CheckCertified(from net.Addr, role string) (*rights.Actor, error) {
	startup := Startup{User: role, Database: a.cfg.Database}
	actor, err := a.authorize(a.cfg.Catalog.Roles(), startup, ProofCertificate)
	a.auditRefusal(from, startup, err)
	return actor, err
}

// CheckBasic returns the role of a client without a certificate, if it may log in. The parameters role and secret come
// from basic authentication, and are empty if the client has sent none.
func (a *Authenticator) CheckBasic(ctx context.Context, from net.Addr, withTLS bool, role, secret string) (*rights.Actor, error) {
	startup := Startup{User: clipName(role), Database: a.cfg.Database}
	proof, err := a.authenticateBasic(ctx, from, startup.User, secret)
	if err == errAnonymous { // a browser sends its first request without a user name
		return nil, err
	}
	var actor *rights.Actor
	if err == nil {
		actor, err = a.authorize(a.cfg.Catalog.Roles(), startup, proof)
	}
	if err == nil && a.cfg.AcceptInsecure {
		a.noteTolerated(from, startup.User, strictHTTPRefusal(withTLS, proof))
	}
	a.auditRefusal(from, startup, err)
	return actor, err
}

// strictHTTPRefusal returns why a strict node (see IsStrict) would refuse a request; nil if it would not.
func strictHTTPRefusal(withTLS bool, proof Proof) error {
	switch {
	case !withTLS:
		return errors.New("it uses the HTTP port without TLS")
	case proof == ProofNone, proof == ProofName:
		return errors.New("it uses the HTTP port without a certificate or a password")
	}
	return nil
}

func (a *Authenticator) authenticateBasic(ctx context.Context, from net.Addr, user, secret string) (Proof, error) {
	if a.isLocalWalle(from, user) {
		return ProofLoopback, nil
	}
	if a.cfg.Catalog.IsBlank() {
		if _, err := a.knownRoles(); err != nil {
			return "", err
		}
	}
	switch proof, err := a.requiredProof(a.cfg.Catalog.Roles(), user); {
	case err == errPasswordPending, err == nil && proof != ProofPassword:
		return proof, err
	case user == "":
		return "", errAnonymous
	}
	// If the role has no password, every password is refused.
	return ProofPassword, a.comparePassword(ctx, from, user, secret)
}

var errAnonymous = &pgerror.Error{Code: pgerrcode.InvalidPassword,
	Message: "some role of this cluster has or has had a password, so this page needs a login: use basic authentication"}

func (a *Authenticator) comparePassword(ctx context.Context, from net.Addr, role, secret string) error {
	of := originsOf(from, role)
	at, ok := a.throttle.turn(of, time.Now())
	if !ok {
		return ErrThrottled
	}
	select {
	case <-time.After(time.Until(at)):
	case <-ctx.Done():
		return ctx.Err()
	}
	roles := a.cfg.Catalog.Roles()
	matches := password.Matches(a.verifierOrMock(roles, role), secret)
	if r, exists := roles.ByName(role); !matches || !exists || a.empty.has(r.Verifier) {
		a.throttle.failed(of, time.Now())
		return errWrongPassword(role)
	}
	a.throttle.succeeded(of)
	return nil
}
