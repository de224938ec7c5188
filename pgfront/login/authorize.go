package login

import (
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/pgerror"
)

// MaintenanceDatabase is where pgAdmin, DBeaver and others connect first, to list the databases. It is another name
// of this cluster.
const MaintenanceDatabase = "postgres"

// authorize returns the role of an authenticated client, if that role may connect to the requested database.
func (a *Authenticator) authorize(roles *rights.State, startup Startup, proof Proof) (*rights.Actor, error) {
	actor, err := a.actorOf(roles, startup.User, proof)
	if err == nil {
		err = a.checkDatabase(startup)
	}
	if err != nil {
		return nil, err
	}
	if !actor.MayDatabase(rights.Connect) {
		return nil, pgerror.Newf(pgerrcode.InsufficientPrivilege,
			"permission denied for database \"%s\"", startup.Database).
			WithDetail("User does not have CONNECT privilege.")
	}
	if startup.Replication && !actor.Replicates() {
		return nil, pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be superuser or replication role to start walsender").
			WithHint("A superuser can allow it with ALTER ROLE … REPLICATION.")
	}
	return actor, nil
}

// actorOf returns the named role, if it may log in. NOLOGIN does not apply to an operator's two emergency logins as
// the first superuser: with its certificate, and through Config.AdmitLocalWalle.
func (a *Authenticator) actorOf(roles *rights.State, name string, proof Proof) (*rights.Actor, error) {
	if proof == ProofNone {
		name = rights.BootstrapName
	}
	role, exists := roles.ByName(name)
	exempt := name == rights.BootstrapName && (proof == ProofCertificate || proof == ProofLoopback)
	switch {
	case !exists:
		return nil, errNoRole(name)
	case !role.Has(rights.Login) && !exempt:
		return nil, pgerror.Newf(pgerrcode.InvalidAuthorizationSpecification,
			"role \"%s\" is not permitted to log in", name)
	}
	actor, _ := roles.Actor(role.OID)
	return actor, nil
}

func errNoRole(name string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.InvalidAuthorizationSpecification, "role \"%s\" does not exist", name)
}

// checkDatabase returns an error unless the client asks for this cluster. A relayed client may use any name, because it
// knows this cluster by the name that the relaying cluster has for it.
func (a *Authenticator) checkDatabase(startup Startup) error {
	name, own := startup.Database, a.cfg.Database
	if self, _ := a.cfg.Catalog.Cluster(name); self || name == own || name == MaintenanceDatabase || startup.relayed() {
		return nil
	}
	known := append([]string{own}, a.cfg.Catalog.ClusterNames()...)
	return pgerror.Newf(pgerrcode.InvalidCatalogName, "database \"%s\" does not exist", name).
		WithDetail("The databases are: %s.", strings.Join(known, ", ")).
		WithHint("Connect to database \"%s\".", own)
}
