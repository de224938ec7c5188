package login

import (
	"net"
	"net/netip"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
)

// A client must authenticate if its role or the role walle has ever had a password, or if the node has certificates
// and does not accept insecure clients. A user name that is not a role acts as walle, but only until some role gets a
// password. Otherwise a typo in the name would bypass every password.
//
// The table in "Who may log in" of docs/operations/certificates.md lists all cases. TestLoginTable in package server
// reads that table, and tries each cell on both ports.

// IsStrict reports whether the node requires TLS and authentication from every client, even if no role has a
// password.
func (a *Authenticator) IsStrict() bool { return a.cfg.Certificates != nil && !a.cfg.AcceptInsecure }

// requiredProof returns how a client without a certificate must authenticate, or an error if nothing could admit it.
// A strict node asks even such a client for a password, to hide which roles exist. An expired password still counts
// as a password: expiry must lock clients out, not let everybody in.
func (a *Authenticator) requiredProof(roles *rights.State, user string) (Proof, error) {
	role, exists := roles.ByName(user)
	switch {
	case a.IsStrict(), exists && role.Verifier != "":
		return ProofPassword, nil
	case !exists && roles.HasHadPasswords():
		return "", errUnknownName(user)
	case exists && (role.HasHadPassword() || roles.Walle().HasHadPassword()):
		return "", errNoPassword(role)
	case a.cfg.SetsPassword:
		return "", errPasswordPending
	case exists && role.OID != rights.Bootstrap:
		return ProofName, nil
	}
	return ProofNone, nil
}

// isLocalWalle reports whether Config.AdmitLocalWalle applies to a client that has come directly.
func (a *Authenticator) isLocalWalle(from net.Addr, user string) bool {
	if !a.cfg.AdmitLocalWalle || user != rights.BootstrapName {
		return false
	}
	addr, err := netip.ParseAddrPort(from.String())
	return err == nil && addr.Addr().IsLoopback()
}

// errPasswordPending refuses a client that would need no authentication, while a node with Config.SetsPassword has yet
// to store the password of the role walle.
var errPasswordPending = &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: "the database system is starting up",
	Detail: "This node has not set the password of its --password-file yet.", Hint: "Try again, or connect to another node."}

// IsStarting reports whether a login has failed because the node is not ready to check logins yet.
func IsStarting(err error) bool { return err == errStarting || err == errPasswordPending }

func errUnknownName(user string) error {
	return errNoRole(user).
		WithDetail("Some role of this cluster has or has had a password, so a client has to name a role.").
		WithHint("Connect as an existing role, such as %[1]s: user=%[1]s, or PGUSER=%[1]s.", rights.BootstrapName)
}

func errNoPassword(role *rights.Role) error {
	err := pgerror.Newf(pgerrcode.InvalidAuthorizationSpecification, "role \"%s\" has no password, and needs one to log in", role.Name)
	if role.HasHadPassword() {
		err = err.WithDetail("Its password was removed, or was empty.")
	} else {
		err = err.WithDetail("Every login needs a proof once the role %s has had a password.", rights.BootstrapName)
	}
	if role.OID == rights.Bootstrap {
		return err.WithHint("Restart a node with --password-file and --reset-password, and connect with that password.")
	}
	return err.WithHint("As a superuser, run ALTER ROLE %s PASSWORD '…', and connect with that password.", quote.Name(role.Name))
}

// rolesTimeout is how long a client waits for a node that has just started and does not know the roles yet.
const rolesTimeout = 2 * time.Second

// awaitRoles returns the roles of the cluster, or an error that sends the client to another node.
func (a *Authenticator) awaitRoles() (*rights.State, error) {
	select {
	case <-a.cfg.Catalog.CaughtUp():
		return a.cfg.Catalog.Roles(), nil
	case <-time.After(rolesTimeout):
		return nil, errStarting
	}
}

// knownRoles returns the roles against which a client without a certificate is checked. A strict node waits for the
// cluster's current roles. Any other node falls back to its stored roles if it cannot catch up soon after its start,
// because an operator may have no other way to log in to a node without a majority. A new node cannot fall back: it
// has stored nothing, and would assume a cluster without passwords.
func (a *Authenticator) knownRoles() (*rights.State, error) {
	if a.IsStrict() {
		return a.awaitRoles()
	}
	catalog := a.cfg.Catalog
	select {
	case <-catalog.CaughtUp():
	case <-time.After(rolesTimeout - time.Since(a.started)):
		if catalog.IsBlank() {
			return a.awaitRoles()
		}
	}
	return catalog.Roles(), nil
}
