package admin

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// leaderWarning returns the warning for a statement that takes the name of a stream or a consumer away, or nil if no
// other session holds it. It must be called before the change: a dropped stream has no replicas to ask. A strict
// session gets a refusal instead.
func leaderWarning(ctx context.Context, s Session, ref state.Ref) (warning *pgerror.Error, refusal error) {
	view := s.Cluster()
	limited, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	d, ok, err := view.Catalog.FindFresh(limited, ref)
	if err != nil { // the change waits longer for the catalog
		d, ok = view.Catalog.Snapshot().Find(ref)
	}
	if !ok || d.Sequenced() || s.Holds(d.ID) || s.MustOwn(d) != nil {
		return nil, nil
	}
	replicas := view.Engine.Status.FirstMajority(ctx, d.ID, d.Config)
	w, ok := view.Engine.Status.WriterOf(ctx, d.ID, d.Config, replicas)
	if !ok {
		return fencedWarning(s, d, status.Of(replicas).FencedLease())
	}
	who, node := quote.Line(w.Name), cluster.NodeName(view.Catalog.Snapshot(), w.Node)
	if s.Hazards().Strict() {
		return nil, s.Hazards().Refuse(hazard.ClaimedName,
			pgerror.Newf(pgerrcode.Warning, "%s \"%s\" is claimed by another session", cluster.Noun(d), ref.Name).
				WithDetail("\"%s\" on node %s could go on for %v, beside the leader of the next one with this name.", who, node, w.Lease).
				WithHint("Stop that program first, or take over with CLAIM … FORCE.").WithFact("lease_ms", w.Lease.Milliseconds()))
	}
	if ref.Consumer {
		return pgerror.Newf(pgerrcode.Warning, "consumer \"%s\" had a reader, which may still process entries", ref.Name).
			WithDetail("Reader \"%s\" on node %s has a lease of %v.", who, node, w.Lease).
			WithHint("Wait for that long before another consumer gets this name, or both may have a reader.").
			WithFact("lease_ms", w.Lease.Milliseconds()), nil
	}
	return pgerror.Newf(pgerrcode.Warning, "stream \"%s\" had a writer, which may still act as its leader", ref.Name).
		WithDetail("Writer \"%s\" on node %s has a lease of %v.", who, node, w.Lease).
		WithHint("Wait for that long before another stream gets this name, or both may have a leader. "+
			"The new stream's terms begin at 1.").WithFact("lease_ms", w.Lease.Milliseconds()), nil
}

// fencedWarning is leaderWarning for a stream whose last leader was fenced, and has that much of its lease left.
func fencedWarning(s Session, d state.Desc, left time.Duration) (warning *pgerror.Error, refusal error) {
	if left == 0 {
		return nil, nil
	}
	left = left.Truncate(time.Millisecond) + time.Millisecond
	warning = pgerror.Newf(pgerrcode.Warning, "the former leader of %s \"%s\" may still act", cluster.Noun(d), d.Name).
		WithDetail("The replicas have promised a newer term, but its lease may run for another %v.", left).WithFact("lease_ms", left.Milliseconds())
	if s.Hazards().Strict() {
		return nil, s.Hazards().Refuse(hazard.ClaimedName, warning.WithHint("Wait for that long, and try again."))
	}
	return warning.WithHint("Wait for that long before another %s gets this name, or both may have a leader.", cluster.Noun(d)), nil
}
