// Package cutoff tells whether a node is cut off: for several seconds, its links have reached a majority of no stream, nor
// of the catalog. Such a node can append nothing, so drivers should choose another one.
//
// Only the state of the links counts. The transport pings them, so one that is slow or idle is up. Rejected: asking the
// members, as /readyz does. In an overloaded cluster, all nodes would then turn their clients away at once.
package cutoff

import (
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

// grace is for how long a link that is down still counts. It outlasts a reconnection, and a quick restart of the peer.
const grace = 5 * time.Second

// Detector judges one node. It works only when it is asked, and any goroutine may ask.
type Detector struct {
	Self    replication.NodeID
	Catalog func() *state.Snapshot
	Links   func() []grpcnet.PeerStatus

	// mu guards the last verdict and its inputs. A verdict may have to visit every stream, and clients reconnect in crowds.
	mu       sync.Mutex
	snapshot *state.Snapshot
	reached  []replication.NodeID
	isCutOff bool
}

// IsCutOff reports whether the node is cut off now.
func (d *Detector) IsCutOff() bool {
	snapshot, reached := d.Catalog(), []replication.NodeID{d.Self}
	for _, link := range d.Links() {
		if link.Connected || time.Since(link.Since) < grace {
			reached = append(reached, link.ID)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if snapshot != d.snapshot || !slices.Equal(reached, d.reached) {
		d.snapshot, d.reached, d.isCutOff = snapshot, reached, !hasAnyMajority(snapshot, reached)
	}
	return d.isCutOff
}

// hasAnyMajority reports whether some nodes are a majority of the catalog, or of a stream. The stream need not be
// independent: a writer that has its claim goes on without the catalog.
func hasAnyMajority(snapshot *state.Snapshot, nodes []replication.NodeID) bool {
	among := func(n replication.NodeID) bool { return slices.Contains(nodes, n) }
	if snapshot.System().Majority(among) {
		return true
	}
	for stream := range snapshot.Streams() {
		if stream.Config.Majority(among) {
			return true
		}
	}
	return false
}
