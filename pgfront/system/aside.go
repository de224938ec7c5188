package system

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/replication"
)

// listAside returns the rows of walle.replicas for the copies that connected nodes have set aside. Such a copy is still on
// disk, but takes no part in replication. The result frozen marks the members of recovering streams that get a row here,
// so that listReplicas omits their ordinary row.
func (w *schema) listAside(ctx context.Context, l listing) (rows [][]query.Value, frozen map[replicaKey]bool) {
	var ids []replication.StreamID
	for _, name := range l.names {
		if id, ok := l.snapshot.FindAny(name.Str()); ok && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	if l.names != nil && ids == nil {
		return nil, nil
	}
	frozen = make(map[replicaKey]bool)
	for n, streams := range w.cluster.Catalog.Copies.SetAside(ctx, l.snapshot, ids) {
		for id, copies := range streams {
			d := l.snapshot.DescribeAny(id)
			for _, c := range copies {
				replica := d.Config.Has(n) && !c.Void
				if !w.session.Sees(&d) || replica && !d.IsRecovering() { // a damaged member has its row already
					continue
				}
				frozen[replicaKey{n, id}] = frozen[replicaKey{n, id}] || replica
				rows = append(rows, asideRow(d, cluster.NodeName(l.snapshot, n), c))
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b []query.Value) int {
		return cmp.Or(cmp.Compare(a[0].Str(), b[0].Str()), cmp.Compare(a[1].Str(), b[1].Str()))
	})
	return rows, frozen
}

// asideRow describes a copy that is set aside. Such a copy never catches up, so its columns "missing" and "lag" are
// null. That keeps it out of checks for lagging members.
func asideRow(d state.Desc, node string, c engine.Copy) []query.Value {
	state := "former"
	switch {
	case c.Void || d.Config.Number == 0:
		state = "void"
	case d.IsRecovering():
		state = "recovering"
	}
	log := standing(status.Replica{Hosted: c.Damage == "", Status: c.Status(), Damage: c.Damage}, 0)
	const missing, lag = 4, 5
	log[missing], log[lag] = datum.Null, datum.Null
	return slices.Concat([]query.Value{datum.String(d.Label()), datum.String(node), datum.Bool(true)},
		log, verified(scrub.Result{}), []query.Value{datum.String(state), number(c.Bytes)})
}
