package system

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

var writersDesc = relation.SystemDesc("writers", firstOID+4,
	text("stream"), bigint("term"), text("writer"), text("node"), bigint("lease_ms"), bigint("remaining_ms"),
	column("since", datum.TimestamptzOID), column("standbys", datum.TextArrayOID), column("standby_nodes", datum.TextArrayOID),
	column("append_p50_ms", datum.Float8OID), column("append_p99_ms", datum.Float8OID))

// listWriters shows the streams that have a writer.
func (w *schema) listWriters(ctx context.Context, l listing) ([][]query.Value, error) {
	list, err := w.statuses(ctx, l.streams)
	if err != nil {
		return nil, err
	}
	rows := make([][]query.Value, len(list))
	err = cluster.InParallel(ctx, len(list), func(i int) {
		d := list[i].desc
		if writer, ok := w.cluster.Engine.Status.WriterOf(ctx, d.ID, d.Config, list[i].replicas); ok {
			rows[i] = w.writerRow(ctx, l, d, writer)
		}
	})
	return slices.DeleteFunc(rows, func(row []query.Value) bool { return row == nil }), err
}

func (w *schema) writerRow(ctx context.Context, l listing, d state.Desc, writer status.Writer) []query.Value {
	const since, standbys, standbyNodes, median, p99 = 6, 7, 8, 9, 10
	row := []query.Value{
		datum.String(d.Name), number(writer.Term), datum.String(writer.Name), datum.String(cluster.NodeName(l.snapshot, writer.Node)),
		milliseconds(writer.Lease), milliseconds(writer.Remaining), datum.Null, datum.Null, datum.Null, datum.Null, datum.Null,
	}
	var reign replication.Reign
	if l.needs(since, standbyNodes) {
		reign = w.reignOf(ctx, l.snapshot, d, writer)
	}
	if l.needs(standbys, standbyNodes) {
		row[standbys], row[standbyNodes] = w.standbysOf(ctx, l.snapshot, d, writer, reign.SharesSession && !w.session.AsksForLine())
	}
	if !w.cluster.Alive(writer.Node) {
		return row
	}
	if l.needs(since, since) {
		switch at, serves := w.cluster.Engine.Status.WriterSince(ctx, d.ID, writer); {
		case serves && reign.Began != 0: // which a move leaves as it is
			row[since] = timeOfWall(reign.Began)
		case serves:
			row[since] = datum.Time(at)
		}
	}
	if l.needs(median, p99) {
		if took := w.cluster.Engine.Status.WriterLatency(ctx, d.ID, writer); took.Median > 0 {
			row[median], row[p99] = exactMilliseconds(took.Median.Round(time.Microsecond)), exactMilliseconds(took.P99.Round(time.Microsecond))
		}
	}
	return row
}

// reignOf returns the reign of a writer; zero if it is not listed, or cannot be found out.
func (w *schema) reignOf(ctx context.Context, snapshot *state.Snapshot, d state.Desc, writer status.Writer) replication.Reign {
	if d.Shared || snapshot.ClusterVersion() < state.Version14 {
		return replication.Reign{}
	}
	reigns, _ := w.cluster.Engine.Status.Reigns(ctx, d.ID, d.Config)
	for _, r := range reigns {
		if r.FirstTerm <= writer.Term && writer.Term <= r.LastTerm {
			return r
		}
	}
	return replication.Reign{}
}

// standbysOf returns the columns standbys and standby_nodes, or nulls if they are unknown. If the writer shares its
// session, its standbys do not queue for the claim, so an empty queue does not mean that there are none.
func (w *schema) standbysOf(
	ctx context.Context, snapshot *state.Snapshot, d state.Desc, writer status.Writer, sharesSession bool,
) (query.Value, query.Value) {
	list, ok := w.cluster.Engine.Status.Standbys(ctx, d.ID, writer)
	if !ok || (sharesSession && len(list) == 0) {
		return datum.Null, datum.Null
	}
	names, nodes := make([]string, len(list)), make([]string, len(list))
	for i, s := range list {
		names[i], nodes[i] = s.Name, cluster.NodeName(snapshot, s.Node)
	}
	return datum.TextArray(names), datum.TextArray(nodes)
}
