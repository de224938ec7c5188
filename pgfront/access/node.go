package access

import (
	"context"
	"sync"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
)

// Node is what the sessions of a node share. It ends the waits of their permits when rights change. Any goroutine may
// call it.
type Node struct {
	catalog *catalog.Catalog

	mu     sync.Mutex // guards what follows
	state  *rights.State
	ctx    context.Context // ends when state is replaced
	cancel context.CancelFunc
}

// NewNode returns a Node whose owner has to call Set after each change of the catalog.
func NewNode(c *catalog.Catalog) *Node { return &Node{catalog: c} }

// unchanged returns a context that ends with the next change.
func (n *Node) unchanged() context.Context {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx == nil {
		n.ctx, n.cancel = context.WithCancel(context.Background())
	}
	return n.ctx
}

// Set takes the newest state, and reports whether it is new.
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
