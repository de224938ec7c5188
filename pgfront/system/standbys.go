package system

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
)

// standbysOf returns the columns standbys and standby_nodes; nulls if they cannot be found out.
func (w *schema) standbysOf(
	ctx context.Context, snapshot *state.Snapshot, d state.Desc, writer status.Writer,
) (query.Value, query.Value) {
	list, ok := w.cluster.Engine.Status.Standbys(ctx, d.ID, writer)
	if !ok {
		return datum.Null, datum.Null
	}
	names, nodes := make([]string, len(list)), make([]string, len(list))
	for i, s := range list {
		names[i], nodes[i] = s.Name, cluster.NodeName(snapshot, s.Node)
	}
	return datum.TextArray(names), datum.TextArray(nodes)
}
