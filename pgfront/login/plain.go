package login

import (
	"slices"
	"time"

	"github.com/xdg-go/scram"

	"github.com/walle-log/walle/catalog/rights"
)

// On a node without certificates, a client that names a role acts as that role, and needs its password if it has one.
// Any other name acts as the first superuser, but only while no role has a password: otherwise a typo in the name
// would get past every password.

// authenticatePlain authenticates a client of a node without certificates.
func (p *Pending) authenticatePlain(user string) error {
	roles, err := p.auth.knownRoles()
	if err != nil {
		return err
	}
	if p.proof, err = plainProof(roles, user); p.proof == ProofPassword {
		return p.askPassword(user, roles, scram.ChannelBinding{})
	}
	return err
}

// plainProof returns the proof that a node without certificates demands of a user. An expired password counts as a
// password: it must lock its clients out, and not let everybody in.
func plainProof(roles *rights.State, user string) (Proof, error) {
	hasPassword := func(r *rights.Role) bool { return r.Verifier != "" }
	role, exists := roles.ByName(user)
	switch {
	case exists && hasPassword(role):
		return ProofPassword, nil
	case exists && role.OID != rights.Bootstrap:
		return ProofName, nil
	case exists || !slices.ContainsFunc(roles.Roles(), hasPassword):
		return ProofNone, nil
	}
	return ProofNone, errNoRole(user).
		WithDetail("Some role of this cluster has a password, so a client has to name a role.").
		WithHint("Connect as an existing role, such as %[1]s: user=%[1]s, or PGUSER=%[1]s.", rights.BootstrapName)
}

// knownRoles returns the roles of the cluster, or the roles that this node has stored if it cannot catch up soon after
// its start. Without certificates no other login is left to an operator who has to look at a node without a majority.
// A new node has stored nothing, and would take the cluster for one without passwords.
func (a *Authenticator) knownRoles() (*rights.State, error) {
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
