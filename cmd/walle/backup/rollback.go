package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A clone from an old disk snapshot has the identities of the original's nodes, and often its timer for backups. Its
// record would become the newest one, and its prune would remove all that the original has written since the snapshot.
// So before a run writes anything, it looks for a contradiction between the cluster and the previous record.
//
// A recovery loses changes too, but an operator has then decided that this cluster is the one that goes on.

// checkContinues returns an error unless the cluster, whose catalog is dump, may add to a history that ends with previous.
func (r *run) checkContinues(ctx context.Context, previous *record, dump *state.Dump) error {
	if !sameCluster(dump.Nodes, previous.Nodes) {
		return fmt.Errorf("%s has the backup of another cluster. Use another destination for this one", r.place)
	}
	began := timeText(previous.Began)
	if r.acceptRollback == began {
		return nil
	}
	c := comparison{previous: previous, saved: previous.byKey(), dump: dump, bases: r.bases}
	lostEntry, err := c.lostEntry(ctx, r.cluster)
	if err != nil {
		return err
	}
	// The recoveries are read after the entries, so that they include any that has dropped one of those.
	if c.recoveries, err = r.cluster.recoveries(ctx); err != nil {
		return err
	}
	contradiction := cmp.Or(c.lostStream(), lostEntry, c.strayStream(), c.lostChanges())
	if contradiction == "" || c.isRecovered() {
		return nil
	}
	return fmt.Errorf("the cluster does not continue the last backup in %s: %s. Nothing was changed.\n"+
		"If this cluster is a clone, give it another destination. If you have rolled it back on purpose, or a clone has "+
		"made that backup, run the command once with --accept-rollback %s. "+
		"What the cluster lacks then stays only in the earlier backups, until --prune removes them", r.place, contradiction, began)
}

// sameCluster compares the Nodes of two dumps.
func sameCluster(a, b []string) bool {
	return slices.ContainsFunc(a, func(node string) bool { return slices.Contains(b, node) })
}

// comparison compares a cluster with the previous record. Its methods describe a contradiction, or return "".
type comparison struct {
	previous *record
	saved    map[streamKey]*stream // of previous

	dump       *state.Dump
	bases      map[streamKey]replication.EntryID // as in run. It lacks the streams that are not available
	recoveries recoveries
}

// lostStream looks for a saved stream that no longer has its name, although no DROP or RENAME has taken it.
func (c *comparison) lostStream() string {
	isFormat1 := c.previous.Settled == 0 // the catalog did not remember changes of names then
	if isFormat1 || !c.dump.HasNameChangesSince(c.previous.Began.Add(-clockSkew)) {
		return ""
	}
	names := make(map[streamKey][]string)
	for _, d := range c.dump.Streams {
		names[keyOf(d)] = []string{d.Name}
	}
	for _, change := range c.dump.NameChanges {
		if key := changedKey(change); change.Column == 0 {
			names[key] = append(names[key], change.From)
		}
	}
	for _, s := range c.previous.Streams {
		if !slices.Contains(names[s.key()], s.Name) {
			return fmt.Sprintf("it has never had the backup's stream %q", s.Name)
		}
	}
	return ""
}

// lostEntry looks for a stream that lacks its last saved entry. It passes over those that cannot be read: the run
// reports them later, and keeps what the previous record has of them.
func (c *comparison) lostEntry(ctx context.Context, from *cluster) (string, error) {
	for _, d := range c.dump.Streams {
		saved := c.saved[keyOf(d)]
		if _, available := c.bases[keyOf(d)]; !available || saved == nil || saved.Last.Chain == 0 {
			continue
		}
		b, entries, err := from.peek(ctx,
			extract{name: d.Name, from: saved.Last.ID, limit: 1, columns: d.Schema != nil, local: d.Archived})
		if err != nil && from.gone(ctx) {
			return "", err
		}
		if err == nil && b.stream == d.ID && contradicts(saved, b, entries) {
			return fmt.Sprintf("its stream %q lacks the backup's entry %d", d.Name, saved.Last.ID), nil
		}
	}
	return "", nil
}

// contradicts reports whether a read from the last saved entry on shows that the stream has never had that entry.
func contradicts(saved *stream, b beginning, entries []replication.Entry) bool {
	switch {
	case b.term.RecoveredSince(saved.Term):
		// If the recovery came during the previous run, the record has both its point and
		// the entries that it dropped, so isRecovered does not see it.
		return false
	case b.base.ID >= saved.Last.ID:
		return b.base.ID == saved.Last.ID && !b.base.lacksChain() && !b.base.same(saved.Last)
	}
	return len(entries) == 0 || !positionOf(&entries[0]).same(saved.Last)
}

// strayStream looks for a stream that the record would have, unless it was dropped or belongs to another history. A
// recovery may find such a stream at any time.
func (c *comparison) strayStream() string {
	for _, d := range c.dump.Streams {
		_, available := c.bases[keyOf(d)]
		mayBeFound := !available || c.recoveries[d.ID] != nil
		if d.ID <= c.previous.Settled && c.saved[keyOf(d)] == nil && !mayBeFound {
			return fmt.Sprintf("its stream %q did not exist at that point of the backup's history", d.Name)
		}
	}
	return ""
}

// lostChanges notices the loss of any other changes, until the cluster has made as many of its own.
func (c *comparison) lostChanges() string {
	if c.dump.Settled < c.previous.Settled {
		return "its catalog is older than the backup's"
	}
	return ""
}

// isRecovered reports whether the cluster has had a recovery that the record does not know. One of the catalog gives
// each stream a new point. In case no stream is left, it also shows in the ids that it has skipped.
func (c *comparison) isRecovered() bool {
	for _, d := range c.dump.Streams {
		if saved, points := c.saved[keyOf(d)], c.recoveries[d.ID]; saved != nil {
			if !slices.Equal(points, saved.Recoveries[:min(len(points), len(saved.Recoveries))]) {
				return true
			}
		}
	}
	return c.dump.Settled > c.previous.Settled+state.RecoveryGap/2
}
