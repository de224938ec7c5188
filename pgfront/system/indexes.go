package system

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var indexesDesc = relation.SystemDesc("indexes", firstOID+80,
	text("stream"), text("name"), text("node"), text("method"), text("expression"), text("predicate"),
	text("state"), bigint("indexed_entry_id"), bigint("pending_entries"), bigint("failed_entries"), bigint("bytes"), text("detail"))

// listIndexes has a row for each index on each member.
func (w *schema) listIndexes(ctx context.Context, l listing) (rows [][]query.Value, _ error) {
	streams := slices.DeleteFunc(l.streams, func(d state.Desc) bool { return d.Indexes == nil })
	reports := w.cluster.Indexes.Reports(ctx, streams)
	for _, d := range streams {
		for _, x := range w.cluster.Indexes.Of(&d) {
			for _, member := range d.Config.Nodes() {
				row := []query.Value{datum.String(d.Name), datum.String(x.Name), datum.String(cluster.NodeName(l.snapshot, member)),
					datum.String(x.Method), datum.String(x.Value), textOrNull(x.Where)}
				rows = append(rows, append(row, progressOf(x, reports[member])...))
			}
		}
	}
	return rows, ctx.Err()
}

// progressOf returns the values for the column "state" and the columns after it.
func progressOf(x relation.Index, report index.Report) []query.Value {
	without := func(state, detail string) []query.Value {
		return []query.Value{datum.String(state), datum.Null, datum.Null, datum.Null, datum.Null, datum.String(detail)}
	}
	p, known := report[state.IndexID(x.ID)]
	word := "ready"
	switch {
	case x.Invalid != nil:
		return without("invalid", x.Invalid.Error())
	case !known:
		return without("unknown", "The node does not answer, or has not heard of the index.")
	case p.Behind:
		word = "building"
	}
	return []query.Value{datum.String(word), number(p.Indexed), number(p.Pending), number(p.Failed), number(p.Bytes), textOrNull(p.Obstacle)}
}
