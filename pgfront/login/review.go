package login

import (
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/pgerror"
)

// Review ends the sessions that a node has admitted only because it had missed a change of roles. A login cannot wait for
// the catalog, since an operator needs a session most when the node is cut off. But without a review:
//
//  1. Node C is cut off. On A, an operator replaces a stolen password.
//  2. The thief logs in on C with the old one.
//  3. C rejoins the cluster, and the thief reads and appends for as long as that session lasts.
//
// A session that is older than the change goes on, as in PostgreSQL. Any goroutine may call the methods.
type Review struct {
	mu       sync.Mutex    // guards what follows
	latest   *rights.State // the roles from the last call of Note; nil before the first
	sessions map[*Client]reviewed
}

type reviewed struct {
	began time.Time
	end   func(farewell *pgerror.Error)
}

// clockMargin is a generous bound on the difference between two nodes' clocks.
const clockMargin = 100 * time.Millisecond

var errOutdatedLogin = pgerror.Newf(pgerrcode.AdminShutdown, "terminating connection because its login is no longer valid").
	WithDetail("This node had not heard of a change of the role when the client logged in.").
	WithHint("Connect again.")

// Watch keeps a session under review until the returned function is called. Call Watch before the client is told that
// it has logged in. The parameter began is the time of day at which the session started. The callback end must not
// block.
func (r *Review) Watch(c *Client, began time.Time, end func(farewell *pgerror.Error)) (stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest != nil && c.isRefusedBy(r.latest) { // the roles have changed during the login
		end(errOutdatedLogin)
	}
	if r.sessions == nil {
		r.sessions = make(map[*Client]reviewed)
	}
	r.sessions[c] = reviewed{began, end}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.sessions, c)
	}
}

// Note reviews the sessions against a change of roles or rights, before the change takes effect on this node. The
// parameter made is the time of day of the change. If that time is zero, the change may be older than any session under
// review.
func (r *Review) Note(now *rights.State, made time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest = now
	for c, session := range r.sessions {
		switch {
		case !session.began.After(made.Add(clockMargin)):
			// The session is older than this change, and therefore older than all later changes. Its review is over.
			delete(r.sessions, c)
		case c.isRefusedBy(now):
			session.end(errOutdatedLogin)
		}
	}
}

// isRefusedBy reports whether the given roles are newer than the roles at the client's login, and would not have
// admitted the client.
func (c *Client) isRefusedBy(roles *rights.State) bool {
	if roles.Version <= c.known {
		return false
	}
	actor, err := c.auth.authorize(roles, c.Startup, c.Proof)
	switch {
	case err != nil || actor.Role.OID != c.Role:
		return true
	case c.Proof == ProofPassword:
		return actor.Role.Verifier != c.verifier || actor.Role.ValidUntil.Passed(time.Now())
	case c.Proof == ProofNone, c.Proof == ProofName:
		proof, err := c.auth.requiredProof(roles, c.User)
		return err != nil || proof != c.Proof
	}
	return false
}
