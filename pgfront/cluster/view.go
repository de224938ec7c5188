// Package cluster provides one node's view of the cluster. It serves the statements that change the cluster (package
// admin) and the relations that show it (package system). It asks the replicas of streams what they hold, and changes
// nothing.
//
// Start at View.CopiesOf.
//
// To test it: go test ./pgfront/cluster ./pgfront ./sqltests
package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// View is this node's access to the cluster. It never changes, and all sessions share it.
type View struct {
	Catalog   *catalog.Catalog
	Remote    *remote.Clusters
	Engine    *engine.Engine
	Archive   *archive.Service
	Dispatch  *dispatch.Service
	Sequencer *sequencer.Service
	Health    *health.Checker
	History   *metrics.History
	Usage     *usage.Cluster
	Indexes   *index.Registry
	Keys      *keys.Index // nil if the node keeps no index of keys
	Quotas    *quota.Keeper
	Purger    *purge.Purger
	Node      string // this node's name
	Database  string // the name by which clients know the cluster
	ForTests  bool   // the node accepts definitions that name roles and nodes which it lacks
	// WithoutCertificates means that the node has no TLS, so clients can authenticate only with a password.
	WithoutCertificates bool
	// Alive reports whether a node is this one or connected to it.
	Alive func(replication.NodeID) bool
}

// Consumers returns this node's access to consumers.
func (v *View) Consumers() consumer.Service {
	return consumer.Service{Catalog: v.Catalog, Engine: v.Engine}
}

// RecoveringDetail says what the recovery of a stream waits for.
func (v *View) RecoveringDetail(snapshot *state.Snapshot, d state.Desc) string {
	detail := v.Catalog.RecoveringDetail(snapshot, d)
	unreachable := func(f archive.Finding) bool { return f.Trouble == archive.Unreachable }
	if d.Recovering.Stale() && d.Consumer == nil && slices.ContainsFunc(v.Archive.Findings.List(), unreachable) {
		detail += " It waits for the archive, which cannot be read: see walle.health."
	}
	return detail
}

// NodeName returns the name of a node, or its id if the catalog does not have it.
func NodeName(snapshot *state.Snapshot, id replication.NodeID) string {
	if n, ok := snapshot.NodeByID(id); ok {
		return n.Name
	}
	return id.String()
}

// NodeNames returns the names of nodes, sorted.
func NodeNames(snapshot *state.Snapshot, nodes []replication.NodeID) (names []string) {
	for _, n := range nodes {
		names = append(names, NodeName(snapshot, n))
	}
	slices.Sort(names)
	return names
}

// askedAtOnce is how many streams' members are asked at the same time.
const askedAtOnce = 32

// InParallel calls the given function for each of 0..n-1, several calls at a time. It stops early when ctx ends.
func InParallel(ctx context.Context, n int, do func(int)) error {
	var running sync.WaitGroup
	slots := make(chan struct{}, askedAtOnce)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		running.Go(func() {
			do(i)
			<-slots
		})
	}
	running.Wait()
	return ctx.Err()
}

// Noun says what d is, for a message: "stream" or "consumer".
func Noun(d state.Desc) string {
	if d.Consumer != nil {
		return "consumer"
	}
	return "stream"
}
