package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A clone from an old disk snapshot has the identities of the original's nodes, and often also its backup schedule.
// The clone's record would become the newest one, and its prune would remove everything that the original has written
// since the snapshot.
//
// So before a run writes anything, it looks for a contradiction between the cluster and the previous record. The
// surest sign is that the cluster lacks the report of the previous run (report.go). The other checks need no report,
// and name what is missing.
//
// A recovery loses changes too, but there an operator has decided that this cluster is the one to continue. Its runs
// are allowed, and only its prunes are restricted: see grace.go.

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
	lacking, err := c.lackingEntries(ctx, r.cluster)
	if err != nil {
		return err
	}
	// Read the recoveries after the entries, so that they include any recovery that discarded one of the lacking
	// entries.
	if c.recoveries, err = r.cluster.recoveries(ctx); err != nil {
		return err
	}
	lostReport, err := r.lostReport(ctx, previous.Began, dump.Began)
	if err != nil {
		return err
	}
	contradiction := cmp.Or(c.lostStream(), c.lostEntry(lacking), c.strayStream(), c.lostChanges(), lostReport)
	if contradiction == "" || c.isCatalogRecovered() {
		return nil
	}
	if r.acceptRollback != "" {
		contradiction += ", and the token of --accept-rollback is not for that backup"
	}
	return fmt.Errorf("the cluster does not continue the last backup in %s: %s. Nothing was changed.\n"+
		"If this cluster is a clone, give it another destination. If you have rolled it back on purpose, or a clone has "+
		"made that backup, you can go on: what the cluster lacks then stays only in the earlier backups, until --prune "+
		"removes them. To do so, run the command once with --accept-rollback %s", r.place, contradiction, began)
}

// sameCluster compares the Nodes of two dumps.
func sameCluster(a, b []string) bool {
	return slices.ContainsFunc(a, func(node string) bool { return slices.Contains(b, node) })
}

// comparison compares a cluster with the previous record. Its methods describe a contradiction, or return "".
type comparison struct {
	previous *record
	saved    map[streamKey]*stream // the streams of previous

	dump       *state.Dump
	bases      map[streamKey]replication.EntryID // as in run; omits the streams that are not available
	recoveries recoveries
}

// lostStream looks for a saved stream that no longer has its name, although no DROP or RENAME explains that.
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

// lackingEntries lists the saved streams whose last saved entry the cluster lacks. It skips streams that cannot be
// read: the run reports those later, and keeps their state from the previous record.
func (c *comparison) lackingEntries(ctx context.Context, from *cluster) (lacking []*stream, _ error) {
	for _, d := range c.dump.Streams {
		saved := c.saved[keyOf(d)]
		if _, available := c.bases[keyOf(d)]; !available || saved == nil || saved.Last.Chain == 0 {
			continue
		}
		b, entries, err := from.peek(ctx,
			extract{name: d.Name, from: saved.Last.ID, limit: 1, local: d.Archived})
		if err != nil && from.gone(ctx) {
			return nil, err
		}
		if err == nil && b.stream == d.ID && contradicts(saved, b, entries) {
			lacking = append(lacking, saved)
		}
	}
	return lacking, nil
}

// lostEntry looks among the given streams for one whose missing entry is not explained by a recovery.
func (c *comparison) lostEntry(lacking []*stream) string {
	for _, s := range lacking {
		if !c.isRecovered(s) {
			return fmt.Sprintf("its stream %q lacks the backup's entry %d", s.Name, s.Last.ID)
		}
	}
	return ""
}

// contradicts reports whether the stream has never had the last saved entry, judging by a read that starts at that
// entry.
func contradicts(saved *stream, b beginning, entries []replication.Entry) bool {
	switch {
	case b.term.RecoveredSince(saved.Term):
		// The term shows a recovery, which explains a missing entry. This cannot be left to isRecovered: if the
		// recovery happened during the previous run, the record has both the recovery point and the discarded entries.
		return false
	case b.base.ID >= saved.Last.ID:
		return b.base.ID == saved.Last.ID && !b.base.lacksChain() && !b.base.same(saved.Last)
	}
	return len(entries) == 0 || !positionOf(&entries[0]).same(saved.Last)
}

// strayStream looks for a stream that is old enough to be in the previous record, but is not. Such a stream was
// dropped, or belongs to another history. Recovered streams are exempt, because a recovery may find a lost stream at
// any time.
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

// lostChanges detects any other lost changes, because they leave the catalog's Settled below the record's. That works
// only until the cluster has made as many new changes as it has lost.
func (c *comparison) lostChanges() string {
	if c.dump.Settled < c.previous.Settled {
		return "its catalog is older than the backup's"
	}
	return ""
}

// isRecovered reports whether a saved stream has had a recovery that the record does not know.
func (c *comparison) isRecovered(saved *stream) bool {
	return saved.lacksRecovery(c.recoveries[saved.ID])
}

// lacksRecovery reports whether points, the stream's current recovery points, include one that its record lacks.
func (s *stream) lacksRecovery(points []replication.EntryID) bool {
	return !slices.Equal(points, s.Recoveries[:min(len(points), len(s.Recoveries))])
}

// isCatalogRecovered reports whether the whole cluster has had a recovery that the record does not know. The ids that
// a recovery skips usually reveal it. If the survivor had missed about as many ids as were skipped, the new recovery
// point of every stream still reveals it.
func (c *comparison) isCatalogRecovered() (recovered bool) {
	if c.dump.Settled > c.previous.Settled+state.RecoveryGap/2 {
		return true
	}
	for key, saved := range c.saved {
		if _, available := c.bases[key]; !available {
			continue
		}
		if c.recoveries[key.id] == nil {
			return false
		}
		recovered = recovered || c.isRecovered(saved)
	}
	return recovered
}
