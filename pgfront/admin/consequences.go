package admin

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/replication"
)

// This file has the warnings about what a statement does to other programs.

const (
	// A statement waits this long for the positions of consumers, or for the stream, that it may have to warn of.
	warningTimeout = 2 * time.Second
	// consumersNamed is how many consumers a warning names.
	consumersNamed = 10
)

// WarnLostConsumers warns of the consumers that a trim has made lost. It has removed the entries from first up to, but not
// including, end.
func WarnLostConsumers(ctx context.Context, s Session, stream state.Desc, first, end replication.EntryID) {
	if first >= end {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	lost, unknown := s.Cluster().Consumers().LostByTrim(ctx, stream.ID, first, end)
	if lost != nil {
		s.Hazards().Warn(hazard.LostConsumer, pgerror.Newf(pgerrcode.Warning, "%s of stream \"%s\" %s lost",
			plural.Count(len(lost), "consumer", "consumers"), stream.Name, plural.Form(len(lost), "is", "are")).
			WithDetail("The trim has removed entries that were not acknowledged by %s.", listConsumers(lost)).
			WithHint("To go on without these entries, use ALTER CONSUMER … RESTART, or with workers SKIP CONSUMER … TRIMMED.").
			WithFact("lost_consumers", len(lost)))
	}
	if unknown != nil {
		s.Hazards().Warn(hazard.LostConsumer, pgerror.Newf(pgerrcode.Warning, "%s of stream \"%s\" may be lost",
			plural.Count(len(unknown), "consumer", "consumers"), stream.Name).
			WithDetail("No position could be read in time for %s.", listConsumers(unknown)).
			WithHint("walle.consumers shows which are lost."))
	}
}

func listConsumers(list []state.Desc) string {
	var names []string
	for _, d := range list[:min(len(list), consumersNamed)] {
		names = append(names, quote.Delimited(d.Name))
	}
	if len(list) > consumersNamed {
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}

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
