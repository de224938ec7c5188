package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// A cluster is well only if its work advances. Each component that has work to do reports how long that work has
// not advanced. The work counts as stalled, whatever the cause, once that time exceeds the patience of its kind.
// So a fault becomes visible even if no other finding knows its cause.
//
// A new kind of work needs a row in workKinds and a line in Checker.stalls. That gives it a row in walle.health, a
// series of walle_stalled_seconds, and the alert.

// workKind is one kind of work.
type workKind struct {
	problem Problem
	status  Status
	// patience is well above the longest pause of healthy work.
	patience time.Duration
	// joint is true for work that the members of a stream do together. Such work advances as long as any member
	// advances.
	joint bool

	subject  string // begins a sentence, before the names of the streams
	nextStep string
}

var workKinds = []workKind{
	{problem: ClaimStalled, status: Down, patience: 15 * time.Second, subject: "A claim of", nextStep: toUnstallWriter},
	{problem: AppendStalled, status: Down, patience: 15 * time.Second, subject: "An append to", nextStep: toUnstallWriter},
	{problem: RepairStalled, status: Degraded, patience: time.Minute, subject: "The repair of", nextStep: toUnstallRepair},
	{problem: MoveStalled, status: Degraded, patience: time.Minute, joint: true, subject: "The change of members of",
		nextStep: "Stop no node. SELECT * FROM walle.changes shows what the change waits for."},
	// A queue's new dispatcher takes a minute to record its clock. During that minute, a delayed entry may look
	// overdue.
	{problem: QueueStalled, status: Degraded, patience: 90 * time.Second, subject: "The delivery to the workers of",
		nextStep: toUnstallQueue},
}

const toUnstallQueue = "Look at the errors that the workers get, and check that the stream can be read. " +
	"Then connect the workers to another node, and check the links and the logs of the nodes."

const toUnstallWriter = "Connect the writer to another node. Then check the links between the named node and the " +
	"stream's members, their disks and their logs."

const toUnstallRepair = "Stop no node. walle.replicas shows which nodes have the missing entries: check that they " +
	"run, their links and their --repair-rate. If none has them, see docs/operations/recovery.md#what-a-recovery-keeps."

// stalls is the stalled work of one node.
type stalls map[Problem]node.Idle

// stalls returns the work of this node that has not advanced for longer than its patience.
func (c *Checker) stalls() stalls {
	work := c.cfg.Engine.Status.Work()
	found := stalls{
		ClaimStalled:  work.Claims,
		AppendStalled: work.Appends,
		RepairStalled: work.Repairs,
		MoveStalled:   c.moves.idle(c.cfg.Catalog.Snapshot(), min(work.SinceRepair, c.cfg.Engine.Verifier.SinceStep())),
	}
	if c.cfg.Queues != nil {
		found[QueueStalled] = c.cfg.Queues.Idle()
	}
	for _, kind := range workKinds {
		found[kind.problem] = idleFor(found[kind.problem], kind.patience)
	}
	return found
}

// reportedStreams limits the streams in each list of a report. All nodes choose the lowest ids, so their lists overlap.
const reportedStreams = 1000

// idleFor returns the work that has not advanced for at least the given duration.
func idleFor(all node.Idle, patience time.Duration) node.Idle {
	var ids []replication.StreamID
	for id, idle := range all {
		if idle >= patience {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	some := make(node.Idle)
	for _, id := range ids[:min(len(ids), reportedStreams)] {
		some[id] = all[id]
	}
	return some
}

// stalled returns the streams on which some nodes report a kind of work as stalled, and the longest stall. It
// leaves out streams that have no majority or have lost entries, because their own findings say more.
func (s *survey) stalled(kind workKind, viewer Viewer, nodes ...*nodeState) (g *group, longest time.Duration) {
	reported := make(node.Idle)
	for _, n := range nodes {
		maps.Copy(reported, n.report.Stalls[kind.problem])
	}
	g = new(group)
	for _, id := range slices.Sorted(maps.Keys(reported)) {
		d, exists := s.latest.Describe(id)
		if !exists || d.IsRecovering() || !s.available(&d) {
			continue
		}
		if _, lost := s.lostEntries(&d); lost && kind.status != Down {
			continue
		}
		idle := reported[id]
		if kind.joint {
			idle = min(idle, s.leastIdle(kind.problem, &d))
		}
		if idle > 0 {
			g.add(&d, 0, viewer)
			longest = max(longest, idle)
		}
	}
	return g, longest
}

// leastIdle returns the shortest stall that a member of d reports. It is 0 if some member answers and reports no
// stall.
func (s *survey) leastIdle(p Problem, d *state.Desc) time.Duration {
	least := time.Duration(replication.Never)
	for _, id := range d.Config.Nodes() {
		if n := s.byID[id]; n != nil && n.absence == "" {
			least = min(least, n.report.Stalls[p][d.ID])
		}
	}
	return least
}

// progress reports stalled work: joint work once, and other work for each node.
func (d *diagnosis) progress() {
	for _, kind := range workKinds {
		add := func(name, where string, nodes ...*nodeState) {
			if g, idle := d.stalled(kind, d.viewer, nodes...); g.all > 0 {
				reason := fmt.Sprintf("%s %v has not advanced for %v%s.", kind.subject, g, idle.Round(time.Second), where)
				d.add(Finding{Status: kind.status, Problem: kind.problem, Node: name, Reason: reason, NextStep: kind.nextStep})
			}
		}
		if kind.joint {
			add("", "", d.nodes...)
			continue
		}
		for _, n := range d.nodes {
			add(n.Name, " on node "+n.String(), n)
		}
	}
}
