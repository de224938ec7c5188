package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/replication"
)

// abandonEntries runs ALTER STREAM … ABANDON ENTRIES.
func abandonEntries(ctx context.Context, s Session, stmt *sql.AlterStream, action sql.AbandonEntries) error {
	d, err := s.FindStream(ctx, stmt, stmt.Stream, 0)
	if err != nil {
		return err
	}
	if err := s.MustOwn(d); err != nil {
		return err
	}
	first, errFirst := strconv.ParseInt(action.First, 10, 64)
	last, errLast := strconv.ParseInt(action.Last, 10, 64)
	if errFirst != nil || errLast != nil || first < 1 || last < first {
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid range of entries").
			WithHint("Give the first and the last entry_id, as in ABANDON ENTRIES 101 TO 200.")
	}
	if d, err = s.Cluster().Catalog.AwaitRecovered(ctx, d); err != nil {
		return err
	}
	if err := s.Cluster().Archive.Abandon(ctx, d, object.Span{First: replication.EntryID(first), Last: replication.EntryID(last)}); err != nil {
		return d.Ref().Named(err)
	}
	s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "entries %d to %d of stream \"%s\" are abandoned", first, last, d.Name).
		WithDetail("The entries before and after them stay. A read across them fails.").
		WithHint("Restart any consumer that has reached them from entry %d.", last+1))
	return nil
}

// NoticeArchivedDeleted names the archived entries that a statement has deleted: those of d below an entry.
func NoticeArchivedDeleted(s Session, d state.Desc, below replication.EntryID) {
	x := d.Extent()
	if last := min(x.Last.ID, below-1); x.First <= last {
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion,
			"the archived entries %d to %d of stream \"%s\" are deleted too", x.First, last, d.Name).
			WithHint("For %s, walle restore can bring them back from the archive, with --stream %d --from %d --as NAME.",
				ageText(s.Cluster().Catalog.Snapshot().Archive().Grace()), d.ID, x.First))
	}
}

// namedSurvivors returns the nodes of a RECOVER FROM; none for RECOVER FROM ARCHIVE, unless that means a node of this name.
func namedSurvivors(snapshot *state.Snapshot, d state.Desc, names []string) ([]replication.NodeID, error) {
	n, isNode := snapshot.Node("archive")
	switch {
	case !slices.Equal(names, []string{"archive"}), isNode && (d.Config.Has(n.ID) || d.Extent().Empty()):
		return snapshot.Survivors(names)
	case d.Extent().Empty():
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s \"%s\" has no archived entries", cluster.Noun(d), d.Name).
			WithHint("Name the nodes that have a replica, or restore a backup.")
	}
	return nil, nil
}

// heirOf chooses the node on which a stream goes on if the archive is its only survivor: this one, unless it has a
// damaged replica and another node is connected. The stream then grows back to its replicas, in its regions.
func heirOf(v *cluster.View, d state.Desc) replication.NodeID {
	snapshot := v.Catalog.Snapshot()
	self, _ := snapshot.Node(v.Node)
	for _, n := range append([]replication.NodeID{self.ID}, snapshot.Remaining()...) {
		if v.Alive(n) && !d.Config.Has(n) {
			return n
		}
	}
	return self.ID
}

// hintArchived says how the first archived one of some streams can go on without any replica; "" if there is none.
func hintArchived(snapshot *state.Snapshot, names []string) string {
	for _, name := range names {
		if d, _ := snapshot.Stream(name); !d.Extent().Empty() {
			return fmt.Sprintf(" DROP STREAM also deletes archived entries, such as %d to %d of %s. To go on after them, use ALTER STREAM %[3]s RECOVER FROM ARCHIVE.",
				d.Archived.First, d.Archived.Last.ID, quote.Name(name))
		}
	}
	return ""
}
