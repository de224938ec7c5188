package catalog

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/engine"
)

// ClusterVersion is a version of the formats that nodes exchange and store. A cluster's
// version is the lowest one that its nodes have announced, and never falls. Data that an
// earlier release cannot read, such as an entry of the catalog, a message or a record on
// disk, are written only once the cluster's version allows it. Until then a node can go
// back to the release before.
type ClusterVersion uint32

const (
	// VersionFirst is the version of nodes that announce none.
	VersionFirst ClusterVersion = 1
	// VersionNames adds to a change of a stream the name by which the statement found it.
	VersionNames ClusterVersion = 2
	// VersionMembership adds options of streams and changes of their members.
	VersionMembership ClusterVersion = 3
	// VersionPlacement adds regions and zones, other clusters, and streams that were recovered or
	// restored.
	VersionPlacement ClusterVersion = 4
	// VersionRoles adds roles, and the owners and grants of streams.
	VersionRoles ClusterVersion = 5
	// VersionCopies adds the copies that former members keep, and the incarnations and clocks of nodes.
	VersionCopies ClusterVersion = 6
	// VersionNewest is the newest version that this program supports.
	VersionNewest = VersionCopies
)

// The first release reads a node's Version as plain text, so the cluster version
// is announced at its end: "v1.4.0 (cluster version 2)".
const (
	versionMark = " (cluster version "
	versionEnd  = ")"
)

// announcedVersion returns n's versions as they are written in an entry.
func (n *Node) announcedVersion() string {
	if n.Newest == 0 {
		return n.Version
	}
	return fmt.Sprint(n.Version, versionMark, uint32(n.Newest), versionEnd)
}

// setAnnouncedVersion is the inverse of announcedVersion.
func (n *Node) setAnnouncedVersion(text string) {
	n.Version, n.Newest = text, 0
	at := strings.LastIndex(text, versionMark)
	if at < 0 || !strings.HasSuffix(text, versionEnd) {
		return
	}
	number := text[at+len(versionMark) : len(text)-len(versionEnd)]
	if v, err := strconv.ParseUint(number, 10, 32); err == nil {
		n.Version, n.Newest = text[:at], ClusterVersion(v)
	}
}

// requires returns an error if a node does not support version v, which what needs. In a
// new cluster it waits until all nodes have announced themselves.
func (c *Catalog) requires(ctx context.Context, v ClusterVersion, what string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	for {
		replaced, s := c.Watch(), c.Snapshot()
		if s.cluster >= v {
			return nil
		}
		if slices.ContainsFunc(s.nodes, func(n stateNode) bool { return n.Version != "" && n.Newest < v }) {
			return &engine.Error{Op: "check", Kind: engine.KindUnsupported,
				Detail: fmt.Sprintf("%s is not supported before all nodes are upgraded.", what),
				Hint:   fmt.Sprintf("Upgrade every node. Then cluster_version in walle.nodes is at least %d.", v)}
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return c.ended(ctx, "check")
		}
	}
}

// raiseVersion raises the cluster's version to the newest that all nodes support.
func (f *fold) raiseVersion() {
	least := VersionNewest
	for i := range f.now.nodes {
		if f.now.nodes[i].state != NodeDropped {
			least = min(least, f.now.nodes[i].Newest)
		}
	}
	f.now.cluster = max(f.now.cluster, least)
}
