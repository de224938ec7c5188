package session

import (
	"sync"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// roleShare tracks the resources that one role's sessions use on this node, so that one role cannot take them all.
// Usage is charged to the login role, so that SET ROLE cannot bypass a quota.
type roleShare struct {
	memory *memory.Role
	temp   *tempfile.Space
}

// roleShares has the shares of the roles that have had a session. Any goroutine may call it.
type roleShares struct {
	mu     sync.Mutex
	byRole map[rights.OID]*roleShare
}

// shareOf returns the share of a role.
func (n *Node) shareOf(role rights.OID) *roleShare {
	n.shares.mu.Lock()
	defer n.shares.mu.Unlock()
	share := n.shares.byRole[role]
	if share == nil {
		counted := n.memory.NewRole(func() memory.Quota { return quotaOf(n.cfg.Catalog.Snapshot().Rights(), role) })
		share = &roleShare{memory: counted, temp: n.cfg.Temp.ForRole()}
		n.shares.byRole[role] = share
	}
	return share
}

func quotaOf(roles *rights.State, role rights.OID) memory.Quota {
	r, ok := roles.ByOID(role)
	if !ok { // the role was dropped, and its sessions are ending
		return memory.Quota{}
	}
	return memory.Quota{Role: r.Name, Bytes: settings.QueryMemory(r), Superuser: r.Has(rights.Superuser)}
}

// memoryOf returns how many bytes are counted for a role.
func (rs *roleShares) memoryOf(role rights.OID) int64 {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if share := rs.byRole[role]; share != nil {
		return share.memory.Used()
	}
	return 0
}

// forgetDropped forgets the roles that do not exist any more.
func (rs *roleShares) forgetDropped(now *rights.State) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for role := range rs.byRole {
		if _, exists := now.ByOID(role); !exists {
			delete(rs.byRole, role)
		}
	}
}

// openAccount opens the session's memory account, which charges what the session uses to the role that has logged in.
func (s *Session) openAccount() {
	share := s.node.shareOf(s.access.SignedIn)
	s.account, s.temp = share.memory.NewAccount(), share.temp
	if quotaOf(s.access.Roles(), s.access.SignedIn).Superuser {
		s.temp = s.node.cfg.Temp
	}
	s.life.Open(s.conn, s.node.turns.NewTaker(turn.Role(s.access.SignedIn)), s.account)
	s.conn.OnStall(func() {
		s.life.Turns().Pause()
		s.account.LeaveWorkspaces()
	})
	s.reserved, s.pages = newReservation(s.account, s.node.cfg.MessageMemory), pageLender{s.account, memory.Read}
}
