package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Status is the severity of a finding. The worst status of all findings is the verdict.
type Status int

const (
	Well     Status = iota // a finding with this status and a Problem is only a note
	Degraded               // all streams take appends, but something needs attention now
	Down                   // some or all streams cannot take appends
)

func (s Status) String() string { return [...]string{"well", "degraded", "down"}[s] }

// Problem is the kind of a finding. Scripts depend on these values.
type Problem string

const (
	NoMajority         Problem = "no_majority"
	StreamsUnavailable Problem = "streams_unavailable"
	NodeDown           Problem = "node_down"
	NodeHung           Problem = "node_hung"
	NodesSlow          Problem = "nodes_slow"
	NodeOverloaded     Problem = "node_overloaded"
	NodeStarting       Problem = "node_starting"
	NodeStopping       Problem = "node_stopping"
	LinkDown           Problem = "link_down"
	DiskHung           Problem = "disk_hung"
	DiskSlow           Problem = "disk_slow"
	DiskFull           Problem = "disk_full"
	DiskFilling        Problem = "disk_filling"
	Damage             Problem = "damage"
	MissingCopies      Problem = "missing_copies"
	StreamsMoving      Problem = "streams_moving"
	ChangePending      Problem = "change_pending"
	ClockWrong         Problem = "clock_wrong"
	ClockJumped        Problem = "clock_jumped"
	ClockSlewing       Problem = "clock_slewing"
	CertificateExpired Problem = "certificate_expired"
	CertificateExpires Problem = "certificate_expires"
	SessionsNearLimit  Problem = "sessions_near_limit"
	QuotaReached       Problem = "quota_reached"
	PurgeLate          Problem = "purge_late"
	FoundsAlone        Problem = "founds_alone"
	TestNode           Problem = "test_node"
	AcceptsInsecure    Problem = "accepts_insecure"
	AdmitsLocalWalle   Problem = "admits_local_walle"
	OpenSuperuser      Problem = "open_superuser"
	VersionsDiffer     Problem = "versions_differ"
	VersionHeld        Problem = "version_held"
	MixedLabels        Problem = "mixed_labels"
	NodeDraining       Problem = "node_draining"

	ClaimStalled  Problem = "claim_stalled"
	AppendStalled Problem = "append_stalled"
	RepairStalled Problem = "repair_stalled"
	MoveStalled   Problem = "move_stalled"
	QueueStalled  Problem = "queue_stalled"

	ConsumerLost        Problem = "consumer_lost"
	ConsumerUnconfirmed Problem = "consumer_unconfirmed"
	ConsumerHolds       Problem = "consumer_holds"
	ConsumerFull        Problem = "consumer_full"
	ConsumerParked      Problem = "consumer_parked"
	RestoreUnfinished   Problem = "restore_unfinished"
	MoveStuck           Problem = "move_stuck"
	VoidCopies          Problem = "void_copies"
	DatedAhead          Problem = "dated_ahead"
	IndexUnwritable     Problem = "index_unwritable"
	RegionEmpty         Problem = "region_empty"

	ArchiveUnreachable Problem = "archive_unreachable"
	ArchiveDamaged     Problem = "archive_damaged"
	ArchiveDisputed    Problem = "archive_disputed"
	ArchiveForeign     Problem = "archive_foreign"
	ArchiveUnconfirmed Problem = "archive_unconfirmed"
	ArchiveUndecided   Problem = "archive_undecided"
	ArchiveBehind      Problem = "archive_behind"
	ArchiveUnswept     Problem = "archive_unswept"
	ArchiveMoving      Problem = "archive_moving"
)

// Finding is a row of walle.health.
type Finding struct {
	Status  Status
	Problem Problem // "" in the finding which says that all is well
	Node    string  // "" if it is about the cluster
	// Copies is true if the finding means that some replicas are incomplete. Streams then counts the affected
	// streams that the viewer may see.
	Copies  bool
	Streams int

	Reason, NextStep string // sentences
}

// about returns f as a finding about the copies of the streams in g.
func (f Finding) about(g *group) Finding {
	f.Copies, f.Streams = true, g.visible
	return f
}

// diagnosis collects findings.
type diagnosis struct {
	*survey
	copies   census
	viewer   Viewer
	findings []Finding
}

func diagnose(s *survey, copies census, viewer Viewer) []Finding {
	d := &diagnosis{survey: s, copies: copies, viewer: viewer}
	d.availability()
	for _, step := range []func(*nodeState){d.nodeFault, d.nodeLoad, d.links, d.nodeCopies, d.nodeUpkeep} {
		for _, n := range s.nodes {
			step(n)
		}
	}
	d.lost()
	d.progress()
	d.placement()
	d.pendingChanges()
	d.chores()
	d.services()
	d.purges()
	d.clockJump()
	d.clockSlew()
	d.datedAhead()
	d.archive(s.latest.Archive())
	d.backups()
	d.versions()
	d.labels()
	d.emptyRegions()
	d.heldVersion()
	d.expiries()
	d.quotas()
	d.unprotectedWalle()
	d.slowNodes()
	slices.SortStableFunc(d.findings, func(a, b Finding) int { return cmp.Compare(b.Status, a.Status) })
	if len(d.findings) == 0 || d.findings[0].Status == Well {
		return append([]Finding{d.allWell()}, d.findings...)
	}
	return d.findings
}

func (d *diagnosis) add(f Finding) { d.findings = append(d.findings, f) }

func (d *diagnosis) allWell() Finding {
	answering := 0
	for _, n := range d.nodes {
		if n.absence == "" {
			answering++
		}
	}
	nodes := fmt.Sprintf("All %d nodes answer", answering)
	switch {
	case answering < len(d.nodes): // the others are drained
		nodes = "All nodes that are in use answer"
	case answering == 1:
		nodes = "The only node answers"
	}
	return Finding{Reason: nodes + ", and every stream has all its copies."}
}

// toRegainMajority returns the next step to recommend after a majority is lost. It must not suggest a recovery if the
// nodes only lack disk space.
func toRegainMajority(nodes []*nodeState) string {
	const failed = "Bring the failed nodes or disks back, and nothing is lost. Only if they are gone for good, " +
		"see docs/operations/recovery.md."
	const full = "Free space on the full disks, and nothing is lost: see docs/operations/disk-full.md."
	const blocked = "Free space for the void copies, or discard those that are damaged: see docs/operations/copies.md."
	anyFull := slices.ContainsFunc(nodes, func(n *nodeState) bool {
		return n.report.Space.Room == node.RoomLow || n.report.Space.Room == node.RoomNone
	})
	anyBlocked := slices.ContainsFunc(nodes, func(n *nodeState) bool { return len(n.report.Blocked) > 0 })
	anyFailed := slices.ContainsFunc(nodes, func(n *nodeState) bool { return n.absence != "" || n.report.disk() == DiskHung })
	var steps []string
	if anyFull {
		steps = append(steps, full)
	}
	if anyBlocked {
		steps = append(steps, blocked)
	}
	if anyFailed || steps == nil {
		steps = append(steps, failed)
	}
	return strings.Join(steps, " ")
}

// availability adds findings if the cluster or some of its streams cannot take appends.
func (d *diagnosis) availability() {
	recovery := toRegainMajority(d.nodes)
	unavailable := &d.copies.unavailable
	switch system := d.snapshot.System(); {
	case len(d.nodes) == 0:
		d.add(Finding{Status: Down, Problem: NoMajority, Reason: "This node has not read the catalog yet.",
			NextStep: "Start the other nodes, or ask one of them."})
	case d.copies.catalogDown:
		working := slices.DeleteFunc(slices.Clone(system.Members), func(n replication.NodeID) bool {
			return !d.accepts(n, replication.SystemStream)
		})
		reason := fmt.Sprintf("The majority is lost: %d of the %d nodes that keep the catalog %s, and %d %s needed.",
			len(working), len(system.Members), plural.Form(len(working), "works", "work"),
			system.Quorum(), plural.Form(system.Quorum(), "is", "are"))
		if unavailable.all > 0 {
			reason += " Appends fail for " + unavailable.String() + "."
		}
		reason += d.aboutIndependent() + " This report may lack recent streams and entries."
		d.add(Finding{Status: Down, Problem: NoMajority, Reason: reason, NextStep: recovery}.about(unavailable))
	case d.copies.recovering.all > 0:
		d.add(Finding{Status: Down, Problem: StreamsUnavailable, NextStep: d.toFinishRecovery(),
			Reason: "Appends fail for " + unavailable.String() + ", and a recovery has not finished."}.about(unavailable))
	case d.copies.givenUp.all > 0:
		d.add(Finding{Status: Down, Problem: StreamsUnavailable,
			Reason: "Appends fail for " + unavailable.String() + ": no majority of the replicas can take them.",
			NextStep: "The nodes of " + d.copies.givenUp.String() + " were given up, and must stay off. Start all remaining nodes. " +
				"If such a stream stays unreadable, see docs/operations/recovery.md#the-catalog.",
		}.about(unavailable))
	case unavailable.all > 0:
		d.add(Finding{Status: Down, Problem: StreamsUnavailable, NextStep: recovery,
			Reason: "Appends fail for " + unavailable.String() + ": no majority of the replicas can take them." + d.aboutIndependent(),
		}.about(unavailable))
	}
}

// placement reports streams that lack members, and streams whose members are changing.
func (d *diagnosis) placement() {
	if g := &d.copies.unplaced; g.all > 0 {
		d.add(Finding{Status: Degraded, Problem: MissingCopies,
			Reason: "A copy of " + g.String() + " is missing: its node was dropped or lost, and no other has taken its place.",
			NextStep: "Start a new node with --join, unless there is a spare one. SELECT * FROM walle.changes shows " +
				"the progress.",
		}.about(g))
	}
	if g := &d.copies.growing; g.all > 0 {
		d.add(Finding{Status: Degraded, Problem: MissingCopies,
			Reason: "More copies of " + g.String() + " are wanted than have been placed so far.",
			NextStep: "They are added automatically, on nodes that are up and not drained. SELECT * FROM walle.changes " +
				"shows the progress.",
		}.about(g))
	}
	var moving group
	for _, desc := range slices.Concat(d.snapshot.Moving(), d.snapshot.Backfilling()) {
		moving.add(&desc, 0, d.viewer)
	}
	if moving.all > 0 {
		d.add(Finding{Problem: StreamsMoving, Reason: "Replicas of " + moving.String() + " are moving to other nodes.",
			NextStep: "SELECT * FROM walle.changes shows the progress."}.about(&moving))
	}
}

// String names the streams of g that the viewer sees. It does not tell how many others there are.
func (g *group) String() string {
	var parts []string
	if g.visible > 0 {
		names := strings.Join(g.names, ", ")
		if g.visible > len(g.names) {
			names += ", …"
		}
		parts = append(parts, fmt.Sprintf("%s (%s)", plural.Count(g.visible, "stream", "streams"), names))
	}
	if g.catalog {
		parts = append(parts, "the catalog")
	}
	return cmp.Or(list(parts), "streams that this role cannot see")
}

// list joins words as in "a, b and c".
func list(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}
