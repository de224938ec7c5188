package login

import (
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/pgerror"
)

// roleCounts counts the clients of each role on this node, for CONNECTION LIMIT.
type roleCounts struct {
	mu      sync.Mutex // guards clients
	clients map[rights.OID]int
}

// enter counts a client, unless its role has reached its limit. As in PostgreSQL, superusers have no limit.
func (r *roleCounts) enter(role *rights.Role) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	limit := role.ConnectionLimit
	if limit != rights.NoLimit && !role.Has(rights.Superuser) && r.clients[role.OID] >= limit {
		return pgerror.Newf(pgerrcode.TooManyConnections, "too many connections for role \"%s\"", role.Name).
			WithDetail("The role may have %d on each node.", limit)
	}
	if r.clients == nil {
		r.clients = make(map[rights.OID]int)
	}
	r.clients[role.OID]++
	return nil
}

func (r *roleCounts) leave(role rights.OID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients[role]--
	if r.clients[role] == 0 {
		delete(r.clients, role)
	}
}
