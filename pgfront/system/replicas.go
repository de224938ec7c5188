package system

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

var replicasDesc = relation.SystemDesc("replicas", firstOID+3,
	text("stream"), text("node"), column("reached", datum.BoolOID), bigint("flush"), bigint("commit"), bigint("first"),
	bigint("gaps"), bigint("missing"), bigint("lag"), bigint("term"), text("damage"),
	bigint("verified_to"), column("verified_at", datum.TimestamptzOID), bigint("damaged"), bigint("repaired"),
	text("state"), bigint("bytes"))

// listReplicas shows the status of every replica of every stream, followed by the copies that are set aside. Unknown
// values are null.
func (w *schema) listReplicas(ctx context.Context, l listing) ([][]query.Value, error) {
	aside, frozen := w.listAside(ctx, l)
	list, err := w.memberStatuses(ctx, l)
	var scrubbed map[replicaKey]scrub.Result
	var sizes map[replicaKey]uint64
	if l.needs(11, 14) {
		scrubbed = askByNode(ctx, list, w.cluster.Engine.Scrubber.Results)
	}
	if l.needs(16, 16) {
		sizes = askByNode(ctx, list, w.cluster.Engine.Status.Sizes)
	}
	var rows [][]query.Value
	for _, st := range list {
		var tail replication.EntryID
		for _, r := range st.replicas {
			tail = max(tail, r.Status.Commit)
		}
		for _, r := range st.replicas {
			key, size := replicaKey{r.Node, st.desc.ID}, datum.Null
			if bytes, known := sizes[key]; known {
				size = number(bytes)
			}
			if !frozen[key] {
				rows = append(rows, slices.Concat(
					[]query.Value{datum.String(st.desc.Name), datum.String(cluster.NodeName(l.snapshot, r.Node)), datum.Bool(r.Reached)},
					standing(r, tail), verified(scrubbed[key]), []query.Value{datum.String("member"), size}))
			}
		}
	}
	return append(rows, aside...), err
}

// memberStatuses asks the members of the listed streams, unless the query only wants to know which nodes are members.
func (w *schema) memberStatuses(ctx context.Context, l listing) ([]statusOf, error) {
	if l.needs(2, 14) || l.needs(16, 16) {
		return w.statuses(ctx, l.streams)
	}
	list := make([]statusOf, len(l.streams))
	for i, d := range l.streams {
		list[i].desc = d
		for _, n := range d.Config.Nodes() {
			list[i].replicas = append(list[i].replicas, status.Replica{Node: n})
		}
	}
	return list, nil
}

// standing returns the values of the columns from "flush" to "damage".
func standing(r status.Replica, tail replication.EntryID) []query.Value {
	damage := datum.Null
	if r.Damage != "" {
		damage = datum.String(r.Damage)
	}
	if !r.Hosted {
		return append(make([]query.Value, 7), damage)
	}
	st := r.Status
	return []query.Value{
		number(st.Flush), number(st.Commit), number(st.First), number(st.Gaps), number(st.Missing),
		number(max(tail, st.Flush) - st.Flush), logTerm(st), damage,
	}
}

// verified returns the values of the columns that show the last scrub.
func verified(k scrub.Result) []query.Value {
	if k == (scrub.Result{}) {
		return make([]query.Value, 4)
	}
	at := datum.Null
	if k.At != 0 {
		at = datum.Time(time.UnixMicro(k.At))
	}
	return []query.Value{number(k.To), at, number(k.Damaged), number(k.Repaired)}
}

type replicaKey struct {
	node   replication.NodeID
	stream replication.StreamID
}

// askByNode asks each node one question about each of its replicas, and covers many streams in one call. A node that
// does not answer is left out.
func askByNode[T any](ctx context.Context, list []statusOf, ask func(context.Context, replication.NodeID, []replication.StreamID) ([]T, error)) map[replicaKey]T {
	type question struct {
		node replication.NodeID
		ids  []replication.StreamID
		said []T
	}
	var questions []*question
	open := make(map[replication.NodeID]*question)
	for _, st := range list {
		for _, r := range st.replicas {
			if !r.Hosted {
				continue
			}
			q := open[r.Node]
			if q == nil || len(q.ids) == rpc.MaxStreams {
				q = &question{node: r.Node}
				open[r.Node] = q
				questions = append(questions, q)
			}
			q.ids = append(q.ids, st.desc.ID)
		}
	}
	cluster.InParallel(ctx, len(questions), func(i int) {
		q := questions[i]
		q.said, _ = ask(ctx, q.node, q.ids) // without an answer the values are null
	})
	known := make(map[replicaKey]T)
	for _, q := range questions {
		for i, said := range q.said {
			known[replicaKey{q.node, q.ids[i]}] = said
		}
	}
	return known
}

// logTerm returns the term of a replica's log. It returns null if the replica has promised a term to a claim, but its log
// has no term yet. The promised term is not shown, because the claim may still fail.
func logTerm(s replication.Status) query.Value {
	if s.Last == 0 && s.Promised > 0 {
		return datum.Null
	}
	return number(s.Last)
}
