package failure

import (
	"context"
	"fmt"
	"strings"

	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/replication"
)

// fullDisks describes the members of a stream that are out of space. If no member is out of space, the append was too
// large for the remaining space, and fullDisks describes all members.
func (x *Explainer) fullDisks(stream replication.StreamID) string {
	snapshot := x.catalog.Snapshot()
	var members []replication.NodeID
	if desc, ok := snapshot.StreamByID(stream); ok {
		members = desc.Config.Members
	} else { // the error concerns the catalog's own stream
		for _, n := range snapshot.Nodes() {
			members = append(members, n.ID)
		}
	}
	var full, all []string
	for _, n := range x.engine.Status.Spaces(context.Background(), members) {
		text := fmt.Sprintf("Node %s has %s of disk space free, and keeps %s in reserve.",
			cluster.NodeName(snapshot, n.Node), mebibytes(n.Free), mebibytes(n.Reserve))
		if n.Full() {
			full = append(full, text)
		} else if n.Total > 0 {
			all = append(all, text)
		}
	}
	if len(full) == 0 {
		full = append(all, "An append needs room for twice its size.")
	}
	return strings.Join(full, " ")
}

func mebibytes(n uint64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }
