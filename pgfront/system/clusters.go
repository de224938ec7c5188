package system

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var clustersDesc = relation.SystemDesc("clusters", firstOID+8,
	text("name"), text("address"), column("reachable", datum.BoolOID), column("nodes", datum.TextArrayOID), bigint("sessions"),
	column("asked_at", datum.TimestamptzOID), text("detail"))

// listClusters shows the clusters that have a name, as this node knows them. It contacts none of those clusters.
func (w *schema) listClusters(context.Context) ([][]query.Value, error) {
	var rows [][]query.Value
	snapshot := w.cluster.Catalog.Snapshot()
	for _, c := range snapshot.Clusters() {
		state := w.cluster.Remote.Status(c.Name)
		if c.IsSelf() {
			state = remote.Status{Nodes: snapshot.Nodes(), Asked: time.Now()}
		}
		reachable, asked, detail := datum.Null, datum.Null, datum.Null
		if !state.Asked.IsZero() {
			reachable, asked = datum.Bool(state.Err == nil), datum.Time(state.Asked)
		}
		if failed, ok := errors.AsType[*engine.Error](state.Err); ok {
			detail = datum.String(failed.Detail)
		}
		var nodes []string
		for _, n := range state.Nodes {
			nodes = append(nodes, n.SQLAddr)
		}
		rows = append(rows, []query.Value{
			datum.String(c.Name), datum.String(strings.Join(c.Addresses, ",")), reachable, datum.TextArray(nodes), number(w.session.RelayedTo(c.Name)), asked, detail,
		})
	}
	return rows, nil
}
