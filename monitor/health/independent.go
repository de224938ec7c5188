package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/replication"
)

// independence says what becomes of the independent streams while nodes are cut off.
type independence struct {
	continuing group // the streams that keep working without the catalog
	beyond     group // a majority of their members is silent, and may be working on the other side of a partition
}

// survives reports whether d is independent, and the function works is true for a majority of its members. For a
// consumer, the same must hold for the members of its stream.
func survives(snapshot *state.Snapshot, d *state.Desc, works func(replication.NodeID, replication.StreamID) bool) bool {
	logs, independent := snapshot.Witnesses(d.Ref())
	return independent && !slices.ContainsFunc(logs, func(log state.Desc) bool {
		return !log.Config.Majority(func(n replication.NodeID) bool { return works(n, log.ID) })
	})
}

func (s *survey) independence(viewer Viewer) (found independence) {
	// Without the catalog, the members confirm which stream a name means. A node that has not read the catalog since
	// its start does not take part in that.
	confirms := func(n replication.NodeID, log replication.StreamID) bool {
		return s.accepts(n, log) && s.byID[n].report.CaughtUp
	}
	silent := func(n replication.NodeID, _ replication.StreamID) bool {
		return s.byID[n] != nil && (s.byID[n].absence == NodeHung || s.byID[n].absence == NodeDown)
	}
	var d state.Desc // one variable for all iterations, because passing it to Viewer.Sees moves it to the heap
	for d = range s.snapshot.Logs() {
		switch {
		case !s.snapshot.IsIndependent(d):
		case survives(s.snapshot, &d, confirms):
			found.continuing.add(&d, 0, viewer)
		case survives(s.snapshot, &d, silent):
			found.beyond.add(&d, 0, viewer)
		}
	}
	return found
}

// aboutIndependent returns the sentences about independent streams for a finding about a lost majority. Each
// sentence is preceded by a space.
func (d *diagnosis) aboutIndependent() (sentences string) {
	found := d.independence(d.viewer)
	if d.copies.catalogDown && found.continuing.all > 0 {
		sentences += " Independent streams go on without the catalog: " + found.continuing.String() + "."
	}
	if found.beyond.all > 0 {
		sentences += " If the missing nodes are only cut off, independent streams go on there: " + found.beyond.String() + "."
	}
	return sentences
}

// pendingChanges reports the changes of independent streams that wait for absent members. Other pending changes
// take only a moment.
func (d *diagnosis) pendingChanges() {
	answers := func(n replication.NodeID) bool { return d.byID[n] != nil && d.byID[n].absence == "" }
	var waiting group
	for _, mark := range d.snapshot.PendingChanges() {
		if log := d.snapshot.LogOf(mark); !log.Config.Majority(answers) {
			waiting.add(&log, 0, d.viewer)
		}
	}
	if waiting.all > 0 {
		d.add(Finding{Problem: ChangePending, NextStep: state.HintPending,
			Reason: "A change of " + waiting.String() + " is pending, because no majority of the members answers."})
	}
}

// Region is what a node has heard from the nodes of its own region.
type Region struct {
	snapshot *state.Snapshot
	self     replication.NodeID
	// This map has a key for each node of the region. The value is true if the node has read the catalog and its disk
	// completes syncs.
	working map[replication.NodeID]bool
	ahead   []replication.NodeID // the nodes whose catalog is newer than snapshot
}

// AskRegion asks the nodes of this node's region, until all have answered or ctx ends.
func (c *Checker) AskRegion(ctx context.Context, self replication.NodeID) Region {
	r := Region{snapshot: c.cfg.Catalog.Snapshot(), self: self, working: make(map[replication.NodeID]bool)}
	own, _ := r.snapshot.NodeByID(self)
	nodes := slices.DeleteFunc(newSurvey(r.snapshot).nodes, func(n *nodeState) bool { return n.Region != own.Region })
	works := make([]bool, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			report, err := c.ask(ctx, n, request{})
			n.report = report
			works[i] = err == nil && report.CaughtUp && c.cfg.Engine.Status.Synced(ctx, n.ID)
		})
	}
	asking.Wait()
	for i, n := range nodes {
		r.working[n.ID] = works[i]
		if n.report.Catalog > r.snapshot.Version() {
			r.ahead = append(r.ahead, n.ID)
		}
	}
	return r
}

// Serves returns nil if the node can serve at least half of the independent streams that have their majority in its
// region. If the node had to serve all of them, one broken stream would take the whole region out of its load balancer.
// If one stream were enough, a stream with a single replica would keep an isolated node in the balancer. The error
// names no stream.
//
// A member with a newer catalog may know a change that this node has missed. It then refuses to confirm that the name
// still means the stream. A single stream that this node cannot serve for that reason fails the check. That does not
// empty the balancer, because the node with the region's newest catalog can serve the stream.
func (r Region) Serves() error {
	if !r.working[r.self] {
		return errors.New("this node has not read the catalog since its start, or its disk does not sync")
	}
	inRegion := func(n replication.NodeID) bool { _, ok := r.working[n]; return ok }
	confirms := func(n replication.NodeID) bool { return r.working[n] && !slices.Contains(r.ahead, n) }
	var regional, served int
	for d := range r.snapshot.Logs() {
		if d.Consumer != nil || !r.snapshot.IsIndependent(d) || !d.Config.Majority(inRegion) {
			continue
		}
		regional++
		if d.IsRecovering() || !d.Config.Majority(func(n replication.NodeID) bool { return r.working[n] }) {
			continue
		}
		if !d.Config.Majority(confirms) {
			return errors.New("other nodes of the region have a newer catalog than this one")
		}
		served++
	}
	switch {
	case regional == 0:
		return errors.New("the region of this node has no independent stream")
	case 2*served < regional:
		return fmt.Errorf("this node reaches a working majority for %d of the %s in its region",
			served, plural.Count(regional, "independent stream", "independent streams"))
	}
	return nil
}
