package archive

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Nodes that are connected belong to one history of the cluster, so what one knows of a location holds for all.

const (
	// peersAsked is how many nodes one call of Learn asks.
	peersAsked = 3
	// peerTimeout keeps a frozen node from delaying the others.
	peerTimeout = 2 * time.Second
)

// Learn asks some other nodes about the locations that this one is not sure of.
func (o *Ownership) Learn(ctx context.Context) {
	cfg := &o.service.cfg
	a := cfg.Catalog.Snapshot().Archive()
	for _, at := range a.InUse() {
		t := o.tenure(at, a.Disputes)
		if o.title(t) == fullTitle {
			continue
		}
		peers := o.peers()
		callEach(ctx, peers[:min(len(peers), peersAsked)], func(ctx context.Context, n replication.NodeID) {
			if learned, err := rpc.CallJSON[title](ctx, cfg.Peers, n, rpc.ArchiveOwned, t); err == nil && learned.Standing > Foreign {
				o.add(t, learned)
			}
		})
	}
}

func (o *Ownership) serveOwned(_ context.Context, t tenure) title { return o.title(t) }

// acquisition is the request of rpc.ArchiveAcquired.
type acquisition struct {
	Tenure tenure
	Title  title
}

// acquire gives a title to all connected nodes, so that it outlasts this one. A node that misses it learns it later.
func (o *Ownership) acquire(ctx context.Context, t tenure, gained title) {
	o.add(t, gained)
	callEach(ctx, o.peers(), func(ctx context.Context, n replication.NodeID) {
		_ = ask(ctx, o.service, n, rpc.ArchiveAcquired, o.serveAcquired, acquisition{t, gained})
	})
}

func (o *Ownership) serveAcquired(ctx context.Context, a acquisition) verdict {
	o.add(a.Tenure, a.Title)
	return verdictOf(o.Register(ctx, a.Tenure.Location))
}

// peers lists the other connected nodes, beginning with a random one.
func (o *Ownership) peers() []replication.NodeID {
	s := o.service
	return s.connected(state.Except(s.cfg.Catalog.Snapshot().Remaining(), []replication.NodeID{s.cfg.Self}))
}

func callEach(ctx context.Context, nodes []replication.NodeID, call func(context.Context, replication.NodeID)) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var calling sync.WaitGroup
	for _, n := range nodes {
		calling.Go(func() { call(ctx, n) })
	}
	calling.Wait()
}
