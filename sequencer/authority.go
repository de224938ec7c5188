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
// So a request carries the version of the rights under which it was allowed. If the sequencer knows newer rights, it
// checks the privilege again (S18). It uses its own copy of the catalog for that, so an independent stream goes on
// while the catalog is out of reach.
//
// It would be simpler to refuse every request with old rights. But then each GRANT, to whichever role, would fail the
// appends that are on their way.

// Authority identifies the role on whose behalf a request is made. A request with the zero Authority is not checked.
// The zero value is for a node's internal requests, and for requests whose privileges come from uncommitted changes
// of their own transaction.
type Authority struct {
	User    rights.OID          // the role that has signed in
	Role    rights.OID          // the role that the session acts as
	Version replication.EntryID // the version of the rights.State that allowed the request
}

// isRevoked reports whether the catalog has rights newer than a.Version that no longer allow requests for the log. A
// request for a stream needs INSERT. A request for a consumer's log needs USAGE on the consumer and SELECT on its
// stream.
func (a Authority) isRevoked(now *state.Snapshot, log replication.StreamID) bool {
	roles := now.Rights()
	if a.Role == 0 || roles.Version <= a.Version {
		return false
	}
	d, exists := now.StreamByID(log)
	if !exists { // the request will fail anyway, because the log is gone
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
