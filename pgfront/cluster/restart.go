package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/replication"
)

// RestartDetail returns a sentence saying that some members have restarted, and so must wait out the last lease again.
// It returns "" if no member has to wait.
func (v *View) RestartDetail(ctx context.Context, id replication.StreamID, members ...replication.NodeID) string {
	connected := slices.DeleteFunc(slices.Clone(members), func(n replication.NodeID) bool { return !v.Alive(n) })
	nodes, left := v.Engine.Status.RestartWaits(ctx, id, connected)
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf("%s %s restarted, and cannot tell whether the last lease has expired. It is waited out once more, for another %v.",
		plural.Form(len(nodes), "Node", "Nodes"), strings.Join(NodeNames(v.Catalog.Snapshot(), nodes), ", "), left.Round(time.Millisecond))
}
