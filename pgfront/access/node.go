package access

import (
	"context"
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/pgerror"
)

// Node holds the rights that all sessions of a node share. When the rights change, the Node interrupts the waits that
// depend on a Permit. It is safe for concurrent use.
type Node struct {
	catalog *catalog.Catalog

	mu     sync.Mutex // guards what follows
	state  *rights.State
	ctx    context.Context // ends when state is replaced
	cancel context.CancelFunc
}

// NewNode returns a Node whose owner has to call Set after each change of the catalog.
func NewNode(c *catalog.Catalog) *Node { return &Node{catalog: c} }

// mayGiveRows returns an error if a role needs SELECT, and this node has not reached the catalog since its start. The node
// may have been down during a REVOKE, or during a change of the role's password. A superuser may still read, since that is
// how an operator rescues the data of the last node.
func (n *Node) mayGiveRows(a *rights.Actor, needs rights.Privileges) error {
	if a.Super() || needs&rights.Select == 0 {
		return nil
	}
	select {
	case <-n.catalog.CaughtUp():
		return nil
	default:
		return errRightsUnconfirmed
	}
}

var errRightsUnconfirmed = pgerror.Newf(pgerrcode.CannotConnectNow, "cannot tell whether the role may still read").
	WithDetail("This node has not reached the catalog since its start, and may have missed a REVOKE.").
	WithHint("Try again, or on another node. A superuser can read what this node has, with SET read_consistency = 'local'.")

// unchanged returns a context that ends with the next change.
func (n *Node) unchanged() context.Context {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx == nil {
		n.ctx, n.cancel = context.WithCancel(context.Background())
	}
	return n.ctx
}

// Set stores the latest rights, and reports whether they have changed.
func (n *Node) Set(now *rights.State) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if now == n.state {
		return false
	}
	n.state = now
	n.wakeLocked()
	return true
}

// Wake ends the contexts that Permit.Hold has returned.
func (n *Node) Wake() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wakeLocked()
}

func (n *Node) wakeLocked() {
	if n.cancel != nil {
		n.cancel()
		n.ctx, n.cancel = nil, nil
	}
}
