// Package cutoff tells whether a node is cut off: for several seconds, it has not been connected to a majority of
// the catalog or of any stream. Such a node can append nothing, so drivers should choose another one.
//
// Only the state of the links counts. The transport pings them, so a link that is slow or idle still counts as up.
// Rejected: asking the members, as /readyz does. In an overloaded cluster, all nodes would then turn their clients
// away at once.
//
// To test it: go test ./monitor/cutoff
package cutoff

import (
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

// grace is how long a link still counts as up after it has gone down. It outlasts a reconnection, and a quick
// restart of the peer.
const grace = 5 * time.Second

// Detector judges whether one node is cut off. It does no work in the background, and is safe for concurrent use.
type Detector struct {
	Self    replication.NodeID
	Catalog func() *state.Snapshot
	Links   func() []grpcnet.PeerStatus

	// mu guards the cached verdict and its inputs. The cache matters because a verdict may have to visit every
	// stream, and many clients reconnect at once.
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

// hasAnyMajority reports whether the given nodes are a majority of the catalog, or of some stream. The stream need not
// be independent, because a writer that already holds its claim can continue without the catalog.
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
