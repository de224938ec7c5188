package backup

import (
	"context"
	"fmt"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/cmd/walle/backup/ahead"
)

// timelineChoice picks the timelines of an archive that a command reads.
type timelineChoice func(timeline.Tree) ([]timeline.ID, error)

// everyEnd chooses every timeline that may be the last one of the history.
func everyEnd(tree timeline.Tree) ([]timeline.ID, error) { return tree.Ends(0, 0), nil }

// namedOrOnly chooses the timeline that --timeline names, or else the archive's only last timeline.
func namedOrOnly(name string) timelineChoice {
	return func(tree timeline.Tree) ([]timeline.ID, error) {
		ends := tree.Ends(0, 0)
		switch id, ok := timeline.ParseID(name); {
		case ok && tree.Has(id):
			return []timeline.ID{id}, nil
		case name != "":
			return nil, fmt.Errorf("--timeline: the archive has no timeline %q. It ends with %s", name, tree.Describe(ends...))
		case len(ends) > 1:
			return nil, fmt.Errorf("a copy or a rollback of the cluster has forked the archive into the timelines %s. "+
				"Choose one with --timeline; --list shows what it has", tree.Describe(ends...))
		}
		return ends, nil
	}
}

func openInventory(ctx context.Context, p place.Place, choose timelineChoice, warn func(string)) (all inventory, err error) {
	store := &ahead.Place{Place: p}
	root, err := archive.OpenRoot(ctx, store)
	if err != nil {
		return nil, err
	}
	tree := timeline.NewTree()
	if _, err := root.Survey(ctx, tree); err != nil {
		return nil, err
	}
	chosen, err := choose(tree)
	if err != nil {
		return nil, err
	}
	for _, id := range chosen {
		if err := warnOfLine(ctx, root, tree, id, warn); err != nil {
			return nil, err
		}
		holdings, err := root.Inventory(ctx, tree, tree.Line(id))
		if err != nil {
			return nil, err
		}
		for _, h := range holdings {
			if h.Elsewhere {
				warn(fmt.Sprintf("stream %d is left out, because only other timelines than %v have its record", h.Folder.Stream, id))
			} else {
				all = append(all, newArchived(h, store))
			}
		}
	}
	return all, nil
}

// warnOfLine warns if the archive's timeline may hold more entries, or fewer entries, than the cluster had.
func warnOfLine(ctx context.Context, root archive.Root, tree timeline.Tree, id timeline.ID, warn func(string)) error {
	other, err := root.OtherLocation(ctx, tree, tree.Line(id))
	if err != nil {
		return err
	}
	if other != nil {
		warn(fmt.Sprintf("%s is one side of a move of the archive, and may lack streams and entries that %v has", root.Store, other))
	}
	if tree.MayBeClone(0, id) {
		warn(fmt.Sprintf("timeline %s was not adopted. If a clone has written it, use --timeline %v",
			tree.Describe(id), tree.LastConfirmed(0, id)))
	}
	if id != 0 {
		return nil
	}
	dispute, err := root.Dispute(ctx)
	if err != nil {
		return err
	}
	if dispute != "" {
		warn(fmt.Sprintf("two histories of the cluster have used %s, as %s says, so each stream may be of either", root.Store, dispute))
	}
	unconfirmed, err := root.Unconfirmed(ctx)
	if unconfirmed {
		warn(fmt.Sprintf("%s was not adopted after a reboot or a move of all nodes, so it does not show whether "+
			"streams were dropped since, or the archive was moved", root.Store))
	}
	return err
}
