package engine

import (
	"context"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// syncPatience is how long an idle disk has for the sync that shows that it works.
const syncPatience = 400 * time.Millisecond

// Synced reports whether the disk of a node has synced lately; false if the node does not answer. A node of an
// older release cannot tell, and counts as healthy if it answers.
func (e *Engine) Synced(ctx context.Context, n replication.NodeID) bool {
	if n == e.cfg.Self {
		ctx, cancel := context.WithTimeout(ctx, syncPatience)
		defer cancel()
		return e.node.Synced(ctx)
	}
	answer, err := e.cfg.Peers.Call(ctx, n, rpc.Synced, nil)
	if err != nil {
		return KindOf(FromPeer(err)) == KindUnsupported
	}
	return len(answer) == 1 && answer[0] == 1
}

// SyncedHere is Synced for this node.
func (e *Engine) SyncedHere(ctx context.Context) bool { return e.Synced(ctx, e.cfg.Self) }

// SyncTimes says how quick this node's disk is.
func (e *Engine) SyncTimes() node.SyncTimes { return e.node.SyncTimes() }

// serveSynced answers rpc.Synced.
func (e *Engine) serveSynced(ctx context.Context, _ []byte) ([]byte, error) {
	if e.SyncedHere(ctx) {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}

// Syncing returns the members whose disks have synced lately. It returns as soon as they are a majority, and
// at the latest when ctx ends.
func (e *Engine) Syncing(ctx context.Context, config replication.Configuration) map[replication.NodeID]bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		node   replication.NodeID
		synced bool
	}
	nodes := config.Nodes()
	answers := make(chan answer, len(nodes))
	for _, n := range nodes {
		go func() { answers <- answer{n, e.Synced(ctx, n)} }()
	}
	syncing := make(map[replication.NodeID]bool)
	for range nodes {
		if a := <-answers; a.synced {
			syncing[a.node] = true
		}
		if config.Majority(func(n replication.NodeID) bool { return syncing[n] }) {
			cancel()
		}
	}
	return syncing
}
