package session

import (
	"fmt"
	"time"

	"github.com/walle-log/walle/query/pgerror"
)

// A drained node is about to be stopped, so it must not host writers. Sessions that hold a claim end as they do at a
// shutdown. Their appends are answered first. Their leases are left to expire, since a client may rely on valid_ms
// until it reads the error. Other sessions continue, so that an operator can watch the drain or cancel it.

// drainTimeout is how long the statement or the transaction of a writer may go on once its node is drained.
const drainTimeout = 10 * time.Second

// IsDrained reports whether this node is drained.
func (n *Node) IsDrained() bool {
	snapshot := n.cfg.Catalog.Snapshot()
	self, ok := snapshot.Node(n.cfg.Node)
	return ok && snapshot.Drained(self.ID)
}

// shutdownError is what the client is told when its session ends because the node stops or is drained.
func (s *Session) shutdownError() *pgerror.Error {
	told := *s.claims.shutdownError()
	if s.node.IsDrained() {
		told.Message = fmt.Sprintf("terminating connection because node \"%s\" is drained", s.node.cfg.Node)
	}
	return &told
}
