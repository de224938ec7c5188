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

// These are positions in writersDesc.
const writersSince, writersStandbys, writersStandbyNodes, writersMedian, writersP99 = 6, 7, 8, 9, 10

// listWriters shows the streams that have a writer.
func (w *schema) listWriters(ctx context.Context, l listing) ([][]query.Value, error) {
	list, err := w.statuses(ctx, l.streams)
	if err != nil {
		return nil, err
	}
	writers, isLed := make([]status.Writer, len(list)), make([]bool, len(list))
	if err := cluster.InParallel(ctx, len(list), func(i int) {
		writers[i], isLed[i] = w.cluster.Engine.Status.WriterOf(ctx, list[i].desc.ID, list[i].desc.Config, list[i].replicas)
	}); err != nil {
		return nil, err
	}
	var listed []state.Desc // the streams that have a writer and a list of reigns
	for i, d := range l.streams {
		if isLed[i] && !d.Shared && l.snapshot.ClusterVersion() >= state.Version14 && l.needs(writersSince, writersStandbyNodes) {
			listed = append(listed, d)
		}
	}
	reigns := make(map[replication.StreamID][]replication.Reign)
	for _, found := range w.reignsOf(ctx, listed) {
		reigns[found.Stream] = found.Reigns
	}
	rows := make([][]query.Value, len(list))
	err = cluster.InParallel(ctx, len(list), func(i int) {
		if d := l.streams[i]; isLed[i] {
			rows[i] = w.writerRow(ctx, l, d, writers[i], reignOf(writers[i], reigns[d.ID]))
		}
	})
	return slices.DeleteFunc(rows, func(row []query.Value) bool { return row == nil }), err
}

func (w *schema) writerRow(ctx context.Context, l listing, d state.Desc, writer status.Writer, reign replication.Reign) []query.Value {
	row := []query.Value{
		datum.String(d.Name), number(writer.Term), datum.String(writer.Name), datum.String(cluster.NodeName(l.snapshot, writer.Node)),
		milliseconds(writer.Lease), milliseconds(writer.Remaining), datum.Null, datum.Null, datum.Null, datum.Null, datum.Null,
	}
	if l.needs(writersStandbys, writersStandbyNodes) {
		sharesSession := reign.SharesSession && !w.session.AsksForLine()
		row[writersStandbys], row[writersStandbyNodes] = w.standbysOf(ctx, l.snapshot, d, writer, sharesSession)
	}
	if !w.cluster.Alive(writer.Node) {
		return row
	}
	if l.needs(writersSince, writersSince) {
		switch at, serves := w.cluster.Engine.Status.WriterSince(ctx, d.ID, writer); {
		case serves && reign.Began != 0: // the reign's start does not change when the claim moves to another node
			row[writersSince] = timeOfWall(reign.Began)
		case serves:
			row[writersSince] = datum.Time(at)
		}
	}
	if l.needs(writersMedian, writersP99) {
		if took := w.cluster.Engine.Status.WriterLatency(ctx, d.ID, writer); took.Median > 0 {
			row[writersMedian] = exactMilliseconds(took.Median.Round(time.Microsecond))
			row[writersP99] = exactMilliseconds(took.P99.Round(time.Microsecond))
		}
	}
	return row
}

// reignOf returns the reign of a writer, that is, the period in which its program has held the stream. It returns the
// zero Reign if no listed reign includes the writer's term.
func reignOf(writer status.Writer, reigns []replication.Reign) replication.Reign {
	for _, r := range reigns {
		if r.FirstTerm <= writer.Term && writer.Term <= r.LastTerm {
			return r
		}
	}
	return replication.Reign{}
}

// standbysOf returns the columns "standbys" and "standby_nodes", or nulls if they are unknown. If the writer shares its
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
