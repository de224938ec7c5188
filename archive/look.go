package archive

import (
	"cmp"
	"context"
	"time"

	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
)

// Look finds out the cluster's standing at a location. If the cluster may write there, Look also announces its timeline,
// and registers this node for its next start.
func (o *Ownership) Look(ctx context.Context, at state.Location) error {
	cfg, t := &o.service.cfg, o.tenure(at)
	if o.HasTimeline(cfg.Catalog.Snapshot().Archive()) && o.Standing(at) <= timeline.Foreign { // never true during a recovery
		o.service.saveMount()
	}
	root, err := o.service.Root(ctx, at)
	if err != nil {
		return err
	}
	marker, err := root.checkedMarker(ctx)
	if err != nil {
		return err
	}
	// Read the registration before the timelines. A cluster that adopts the archive first announces its timeline,
	// and then removes the registrations. So if this node finds its registration gone, it also finds the adoption,
	// and does not mistake the removal for a loss that it should repair.
	found, err := root.registration(ctx, cfg.Self)
	if err != nil {
		return err
	}
	o.add(t, title{Standing: found.Grants(cfg.Site)})
	if a := cfg.Catalog.Snapshot().Archive(); o.HasTimeline(a) {
		err = o.judge(ctx, root, marker, a, t)
	}
	own := timeline.Registration{Site: cfg.Site, Confirmed: o.Standing(at) == timeline.Owned}
	if err != nil || found == own || o.CheckWrite(cfg.Catalog.Snapshot().Archive(), at) != nil {
		return err
	}
	return root.register(ctx, cfg.Self, own)
}

// judge computes the standing of the current timeline of a, and stores it in the location's Access. If the cluster may
// write there, judge also writes the missing files of its timelines.
func (o *Ownership) judge(ctx context.Context, root Root, marker marker, a *state.Archive, t tenure) error {
	at, id := t.Location, a.Timelines.Current()
	before := o.Access(at)
	// Only the records show whether an ancestor timeline has kept writing after its child began, which makes the
	// ancestor a rival. They need not be listed once this timeline is adopted, or is already known to have a rival.
	settled := before.Line.Last() == id && before.Judged == timeline.Owned || a.Disputed(at.ID)
	tree, a, err := o.readTree(ctx, root, id, !settled)
	if err != nil {
		return err
	}
	missing := tree.AddOwn(a.Timelines.Line)
	line := tree.Line(id)
	standing := tree.Judge(line, before.Standing, a.Disputed(at.ID))
	if err := o.noteRivals(ctx, tree, line, a, at); err != nil {
		return err
	}
	if standing == timeline.Owned && !tree.Was(timeline.Adopted, id) {
		missing = append(missing, timeline.Adopted.File(id))
	}
	if standing > timeline.Foreign {
		if marker.Format < formatTimelines {
			if err := root.putMarker(ctx, formatTimelines); err != nil {
				return err
			}
		}
		if err := root.publish(ctx, missing...); err != nil {
			return err
		}
		// The statement that began the move may have failed to write the note.
		if to, _ := a.Location(a.Current); at.ID < to.ID && !tree.Was(timeline.Moved, id) {
			err = root.putNote(ctx, root.movedTo(id), to, a)
		}
	}
	o.update(t, func(access *Access) {
		if access.Line.Last() != id {
			access.Since = time.Now()
		}
		access.Judged, access.Line, access.limit = standing, line, tree.Judge(line, timeline.Owned, a.Disputed(at.ID))
		access.Standing = min(max(access.Standing, standing), access.limit)
	})
	return err
}

// readTree lists the timelines at a location. It then reads the catalog, and fails with state.ErrMovedOn if the cluster
// has left the timeline own. Without that check, a later timeline of this same cluster would look like a rival.
func (o *Ownership) readTree(ctx context.Context, root Root, own timeline.ID, withRecords bool) (tree timeline.Tree, a *state.Archive, err error) {
	tree = timeline.NewTree()
	if withRecords {
		_, err = root.Survey(ctx, tree)
	} else {
		err = root.ReadTimelines(ctx, tree)
	}
	if err := cmp.Or(err, root.Check(ctx)); err != nil { // a directory that is not mounted lists nothing
		return tree, nil, err
	}
	s, err := o.service.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return tree, nil, err
	}
	if a = s.Archive(); !o.HasTimeline(a) || a.Timelines.Current() != own {
		return tree, nil, state.ErrMovedOn
	}
	return tree, a, nil
}

// noteRivals tells the catalog of other histories at a location.
func (o *Ownership) noteRivals(ctx context.Context, tree timeline.Tree, own timeline.Line, a *state.Archive, at state.Location) error {
	change := state.ArchiveChanged{Action: state.Contest, Location: at, Timeline: state.Timeline{ID: own.Last()}}
	if rivals := tree.Rivals(own); rivals != nil && at.ID == a.Current && !a.Disputed(at.ID) {
		change.Action, change.Rival = state.SetRival, "timeline "+tree.Describe(rivals[0])
	} else if !tree.IsForked(own) || at.ID <= a.Contested {
		return nil
	}
	return o.service.propose(ctx, change)
}
