package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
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
	lost := object.Span{First: replication.EntryID(first), Last: replication.EntryID(last)}
	if !action.Force {
		if held, _ := errHeld(ctx, s, d, max(d.Extent().First, 1), lost.Last+1); held != nil {
			// Before reporting the hold, check that the entries are really lost. The hint below suggests FORCE, which
			// would also give up entries that can still be saved.
			if err := s.Cluster().Archive.CheckAbandon(ctx, d, lost); err != nil {
				return d.Ref().Named(err)
			}
			return held.WithHint("To give up the lost entries anyway, add FORCE. Workers then pass over them. "+
				"A single reader or a slot stops there, until ALTER CONSUMER … RESTART FROM %d.", lost.Last+1)
		}
	}
	if err := s.Cluster().Archive.Abandon(ctx, d, lost, action.Force); err != nil {
		return d.Ref().Named(err)
	}
	s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "entries %d to %d of stream \"%s\" are abandoned", first, last, d.Name).
		WithDetail("The entries before and after them stay. A read across them fails."))
	return nil
}

// NoticeArchivedDeleted tells the client which archived entries a statement has deleted: the entries of d whose ids are
// less than the parameter below.
func NoticeArchivedDeleted(s Session, d state.Desc, below replication.EntryID) {
	x := d.Extent()
	last := min(x.Last.ID, below-1)
	// A restore can skip the lost ranges that the stream's record lists. A drop keeps those ranges, and a trim removes
	// them.
	var holes state.LostRanges
	if _, trimmed := s.Cluster().Catalog.Snapshot().StreamByID(d.ID); trimmed {
		holes = d.Lost()
	}
	var restores []string
	for _, run := range holes.Runs(x.First, last) {
		flags := fmt.Sprintf("--stream %d --from %d", d.ID, run.First)
		if below-1 > run.Last { // the next object will begin after a hole
			flags += fmt.Sprintf(" --until %d", run.Last)
		}
		restores = append(restores, flags+" --as NAME")
	}
	if restores != nil {
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion,
			"the archived entries %d to %d of stream \"%s\" are deleted too", x.First, last, d.Name).
			WithHint("For %s, walle restore can bring them back from the archive, with %s.",
				ageText(s.Cluster().Catalog.Snapshot().Archive().Grace()), strings.Join(restores, ", and under another name with ")))
	}
}

// namedSurvivors returns the nodes that RECOVER FROM names. For RECOVER FROM ARCHIVE it returns none, unless the
// statement means a node that is named "archive".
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

// heirOf chooses the node on which a stream continues when only its archive has survived. It prefers a connected node
// that is not a member, because the members' replicas are lost or damaged, and it tries this node first. The stream
// later regains its full number of replicas in its regions.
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

// hintArchived returns a hint on how to recover from the archive, for the first of the named streams that has
// archived entries. It returns "" if none has.
func hintArchived(snapshot *state.Snapshot, names []string) string {
	for _, name := range names {
		if d, _ := snapshot.Stream(name); !d.Extent().Empty() {
			return fmt.Sprintf(" DROP STREAM also deletes archived entries, such as %d to %d of %s. To go on after them, use ALTER STREAM %[3]s RECOVER FROM ARCHIVE.",
				d.Archived.First, d.Archived.Last.ID, quote.Name(name))
		}
	}
	return ""
}
