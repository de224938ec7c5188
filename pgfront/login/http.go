package login

import (
	"context"
	"net"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/query/pgerror"
)

// A client of the HTTP port gets no session and no slot. Otherwise the rules are the same: a role that is locked out
// of SQL is locked out there, and wrong passwords on either port slow down both. These checks do not wait for the
// catalog, because metrics matter most when a node cannot reach the others.

// CheckCertified returns the role whose certificate a client has presented, if that role may log in.
func (a *Authenticator) CheckCertified(from net.Addr, role string) (*rights.Actor, error) {
	startup := Startup{User: role, Database: a.cfg.Database}
	actor, err := a.authorize(a.cfg.Catalog.Roles(), startup, ProofCertificate)
	a.auditRefusal(from, startup, err)
	return actor, err
}

// CheckPassword returns the role whose password a client has sent in the clear, if that role may log in.
func (a *Authenticator) CheckPassword(ctx context.Context, from net.Addr, role, secret string) (*rights.Actor, error) {
	startup := Startup{User: clipName(role), Database: a.cfg.Database}
	var actor *rights.Actor
	err := a.comparePassword(ctx, from, startup.User, secret)
	if err == nil {
		actor, err = a.authorize(a.cfg.Catalog.Roles(), startup, ProofPassword)
	}
	a.auditRefusal(from, startup, err)
	return actor, err
}

// CheckPlain is CheckPassword for a node without certificates. role is empty if the client has named none.
func (a *Authenticator) CheckPlain(ctx context.Context, from net.Addr, role, secret string) (*rights.Actor, error) {
	startup := Startup{User: clipName(role), Database: a.cfg.Database}
	proof, err := plainProof(a.cfg.Catalog.Roles(), startup.User)
	switch {
	case err != nil && role == "":
		return nil, errAnonymous
	case err != nil, proof == ProofPassword:
		return a.CheckPassword(ctx, from, role, secret)
	}
	actor, err := a.authorize(a.cfg.Catalog.Roles(), startup, proof)
	a.auditRefusal(from, startup, err)
	return actor, err
}

var errAnonymous = &pgerror.Error{Code: pgerrcode.InvalidPassword,
	Message: "some role of this cluster has a password, so this page needs a role's name: use basic authentication"}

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
	if !password.Matches(a.verifierOrMock(a.cfg.Catalog.Roles(), role), secret) {
		a.throttle.failed(of, time.Now())
		return errWrongPassword(role)
	}
	a.throttle.succeeded(of)
	return nil
}
