package sequencer

import (
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A session checks its privileges in the catalog of its own node, and REVOKE does not wait for a node that is away:
//
//  1. Node B hangs. A REVOKE succeeds on the other nodes.
//  2. The role sends an INSERT on its old session with B.
//  3. B wakes up, and forwards the row before its catalog has caught up.
//
// So a request says which rights have allowed it. If the sequencer knows newer rights, it checks the privilege again
// (S18). It uses its own copy of the catalog for that, so an independent stream goes on while the catalog is out of reach.
//
// It would be simpler to refuse every request with old rights. But then each GRANT, to whichever role, would fail the
// appends that are on their way.

// Authority says in whose name a request is made. The zero value is not checked. It is for the requests that a node makes
// by itself, and for those whose privileges rest on the changes of their own transaction.
type Authority struct {
	User    rights.OID          // the role that has signed in
	Role    rights.OID          // the role that it acts as
	Version replication.EntryID // of the rights.State in which the caller has found the privilege
}

// isRevoked reports whether a catalog has newer rights than a.Version, and these do not allow requests for a log. Those
// need INSERT on a stream, or USAGE on a consumer and SELECT on its stream.
func (a Authority) isRevoked(now *state.Snapshot, log replication.StreamID) bool {
	roles := now.Rights()
	if a.Role == 0 || roles.Version <= a.Version {
		return false
	}
	d, exists := now.StreamByID(log)
	if !exists { // the request fails for that reason
		return false
	}
	user, hasUser := roles.Actor(a.User)
	role, hasRole := roles.Actor(a.Role)
	if !hasUser || !hasRole || !user.Is(a.Role) || !role.MaySchema(rights.Usage) {
		return true
	}
	if d.Consumer == nil {
		return !role.MayStream(&d.Access, rights.Insert)
	}
	stream, hasStream := now.StreamByID(d.Consumer.Stream)
	return !role.MayConsume(&d.Access) || (hasStream && !role.MayStream(&stream.Access, rights.Select))
}

// isDenied reports whether the role of j has lost its privilege, as far as this node knows.
func (q *sequencer) isDenied(j *job) bool {
	return j.Authority.isRevoked(q.service.cfg.Catalog.Snapshot(), q.stream)
}

func denied() *engine.Error {
	return refusal(engine.KindDenied, "The role has lost the privilege, and the session's node had not heard of that yet.")
}
