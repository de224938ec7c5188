package system

import (
	"context"
	"maps"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var servicesDesc = relation.SystemDesc("services", firstOID+12,
	text("service"), bigint("streams"), bigint("led"), column("writers", datum.TextArrayOID))

// listServices summarizes each service that the session sees: its streams and their writers. If a stream has no
// majority, the query fails, because the stream would seem to have no writer.
func (w *schema) listServices(ctx context.Context) ([][]query.Value, error) {
	snapshot, err := w.session.ConfirmedCatalog(ctx)
	if err != nil {
		return nil, err
	}
	var streams []state.Desc
	for d := range snapshot.Streams() {
		if d.Service != "" && w.session.Sees(&d) {
			streams = append(streams, d)
		}
	}
	writers, led, errs := make([]status.Writer, len(streams)), make([]bool, len(streams)), make([]error, len(streams))
	if err := cluster.InParallel(ctx, len(streams), func(i int) {
		writers[i], led[i], errs[i] = w.cluster.Engine.Status.ConfirmedWriter(ctx, streams[i].ID, streams[i].Config)
	}); err != nil {
		return nil, err
	}
	counts, names := make(map[string]int), make(map[string][]string)
	for i, d := range streams {
		if errs[i] != nil && !w.dropped(d) {
			return nil, d.Ref().Named(errs[i])
		}
		counts[d.Service]++
		if led[i] {
			names[d.Service] = append(names[d.Service], writers[i].Name)
		}
	}
	var rows [][]query.Value
	for _, service := range slices.Sorted(maps.Keys(counts)) {
		distinct := slices.Compact(slices.Sorted(slices.Values(names[service])))
		rows = append(rows, []query.Value{
			datum.String(service), number(counts[service]), number(len(names[service])), datum.TextArray(distinct),
		})
	}
	return rows, nil
}
