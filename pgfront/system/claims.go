package system

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

var claimsDesc = relation.SystemDesc("claims", firstOID+11,
	text("stream"), bigint("first_term"), bigint("last_term"), text("writer"), text("role"), text("client_addr"), text("service"),
	text("node"), bigint("moves"), bigint("first_entry_id"), bigint("last_entry_id"),
	column("began", datum.TimestamptzOID), column("ended", datum.TimestamptzOID), text("cause"), text("detail"))

// These are positions in claimsDesc.
const claimsAddress, claimsFirstEntry, claimsLastEntry, claimsCause, claimsDetail = 5, 9, 10, 13, 14

// listClaims shows the reigns of each stream, oldest first. A reign is the period in which one program was the
// stream's writer. If a stream has no majority, the query fails, because the result could not show that rows are
// missing.
func (w *schema) listClaims(ctx context.Context, l listing) ([][]query.Value, error) {
	watcher, err := w.session.Actor()
	if err != nil || l.snapshot.ClusterVersion() < state.Version14 {
		return nil, err
	}
	l.streams = slices.DeleteFunc(slices.Clone(l.streams), func(d state.Desc) bool { return d.Shared })
	// Read the streams' ends first. Otherwise an end could include entries of a reign that began after the reigns
	// were read.
	var ends []*engine.Bounds
	if l.needs(claimsFirstEntry, claimsLastEntry) {
		if ends, err = w.boundsOf(ctx, l); err != nil {
			return nil, err
		}
	}
	rows, found := make([][][]query.Value, len(l.streams)), w.reignsOf(ctx, l.streams)
	if err := cluster.InParallel(ctx, len(l.streams), func(i int) {
		d, history := l.streams[i], claimHistory{reigns: found[i].Reigns}
		if ends != nil {
			history.end = ends[i]
		}
		if l.needs(claimsDetail, claimsDetail) {
			history.losses = w.lossesOf(ctx, d, history.reigns)
		}
		rows[i] = history.rows(l.snapshot, d, watcher.Has(rights.PgReadAllStats))
	}); err != nil {
		return nil, err
	}
	for i, d := range l.streams {
		if found[i].Err != nil && !w.dropped(d) {
			return nil, d.Ref().Named(found[i].Err)
		}
	}
	return slices.Concat(rows...), nil
}

// reignsOf returns the reigns of each stream.
func (w *schema) reignsOf(ctx context.Context, streams []state.Desc) []status.ReignSearch {
	searches := make([]status.ReignSearch, len(streams))
	for i, d := range streams {
		searches[i] = status.ReignSearch{Stream: d.ID, Config: d.Config}
	}
	w.cluster.Engine.Status.FindReigns(ctx, searches)
	return searches
}

// lossesOf finds out why leases have expired, by asking the nodes on which they expired.
func (w *schema) lossesOf(ctx context.Context, d state.Desc, reigns []replication.Reign) map[replication.NodeID][]status.Loss {
	losses := make(map[replication.NodeID][]status.Loss)
	for _, r := range reigns {
		if _, asked := losses[r.Claim.Node]; !asked && r.Ending == replication.EndingExpired && w.cluster.Alive(r.Claim.Node) {
			losses[r.Claim.Node] = w.cluster.Engine.Status.Losses(ctx, r.Claim.Node, d.ID)
		}
	}
	return losses
}

// claimHistory is what is known of the claims of one stream.
type claimHistory struct {
	reigns []replication.Reign // the newest first
	end    *engine.Bounds      // nil if it is not known
	losses map[replication.NodeID][]status.Loss
}

func (h claimHistory) rows(snapshot *state.Snapshot, d state.Desc, showsAddresses bool) (rows [][]query.Value) {
	for i, r := range slices.Backward(h.reigns) {
		row := []query.Value{
			datum.String(d.Name), number(r.FirstTerm), number(r.LastTerm), datum.String(r.Writer), datum.String(r.Role), datum.Null,
			textOrNull(r.Service), datum.String(cluster.NodeName(snapshot, r.Claim.Node)), number(r.Moves), datum.Null, datum.Null,
			timeOfWall(r.Began), timeOfWall(r.Ended), datum.Null, textOrNull(h.detail(i)),
		}
		if showsAddresses {
			row[claimsAddress] = textOrNull(r.Address)
		}
		if last := h.lastEntry(i); last >= r.First {
			row[claimsFirstEntry], row[claimsLastEntry] = number(r.First), number(last)
		}
		if r.Ending != 0 {
			row[claimsCause] = datum.String(r.Ending.String())
		}
		rows = append(rows, row)
	}
	return rows
}

// lastEntry returns the stream's last entry at the end of reign i, or the current last entry if that reign continues.
// It returns 0 if the entry is not known.
func (h claimHistory) lastEntry(i int) replication.EntryID {
	switch {
	case i > 0:
		return h.reigns[i-1].First - 1
	case h.end != nil:
		return h.end.Commit
	}
	return 0
}

// detail says why the lease of a reign has expired. It returns "" if the lease has not expired, or if the writer's node
// does not know the reason.
func (h claimHistory) detail(i int) string {
	r, next := h.reigns[i], replication.Term(math.MaxUint64)
	if i > 0 {
		next = h.reigns[i-1].FirstTerm
	}
	for _, loss := range h.losses[r.Claim.Node] {
		if r.Ending == replication.EndingExpired && r.LastTerm <= loss.Term && loss.Term < next {
			return loss.Cause
		}
	}
	return ""
}

// timeOfWall converts microseconds since 1970 to a timestamp. It returns null for 0.
func timeOfWall(wall int64) query.Value {
	if wall == 0 {
		return datum.Null
	}
	return datum.Time(time.UnixMicro(wall).UTC())
}
