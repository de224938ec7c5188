package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// archiveTolerance is how long archiving or deleting may fail before that is a problem. It is long enough that a
// node's restart does not count.
const archiveTolerance = 5 * time.Minute

// archiveProblems maps each kind of trouble that a node can have with the archive to a Problem.
var archiveProblems = map[archive.Trouble]Problem{
	archive.Unreachable: ArchiveUnreachable, archive.Behind: ArchiveBehind,
	archive.Damaged: ArchiveDamaged, archive.Unswept: ArchiveUnswept,
	archive.Unregistered: ArchiveUnswept, archive.ReadOnly: ArchiveForeign, archive.AddOnly: ArchiveUnconfirmed,
	archive.Undecided: ArchiveUndecided,
}

// IsOfArchive reports whether a problem concerns only the archive, and no node or copy.
func (p Problem) IsOfArchive() bool { return strings.HasPrefix(string(p), "archive_") }

// archiveReport is what one node has found to be wrong with the archive.
type archiveReport map[Problem]archiveFault

type archiveFault struct {
	Streams []replication.StreamID // holds the single id 0 if the problem concerns no particular stream
	Cause   string                 // the cause for the last of the streams
}

func reportArchive(findings []archive.Finding, now time.Time) archiveReport {
	r := archiveReport{}
	for _, f := range findings {
		p := archiveProblems[f.Trouble]
		if p != ArchiveBehind && p != ArchiveUnswept || now.Sub(f.Since) >= archiveTolerance {
			r[p] = archiveFault{append(r[p].Streams, f.Stream), f.Err.Error()}
		}
	}
	return r
}

// counts returns the value of Gauges.Archive.
func (r archiveReport) counts(a *state.Archive) map[Problem]int {
	counts := map[Problem]int{ArchiveDisputed: 0}
	if _, foreign := r[ArchiveForeign]; a.Rival != "" && !foreign { // as in archiveOwner
		counts[ArchiveDisputed] = 1
	}
	for _, p := range archiveProblems {
		counts[p] = len(r[p].Streams)
	}
	return counts
}

const (
	seeArchiveFaults = ": see docs/operations/archive-faults.md."

	toReachArchive  = "Check the store, the storage class of its objects, and the nodes' credentials or mounts. New entries stay on the nodes meanwhile."
	toDecideRecords = "Decide which timeline is this cluster's" + seeArchiveFaults
)

// toFinishRecovery returns the next step to recommend while streams wait for a recovery.
func (d *diagnosis) toFinishRecovery() string {
	_, readsRecords := d.latest.AwaitsRemaining()
	if nodes, _, _ := d.archiveFaults(ArchiveUnreachable); nodes != nil && readsRecords {
		return toReachArchive
	}
	if nodes, _, _ := d.archiveFaults(ArchiveUndecided); nodes != nil && readsRecords {
		return toDecideRecords
	}
	return state.HintRecovering
}

// archive reports each problem of the archive once, however many nodes have found it.
func (d *diagnosis) archive(a *state.Archive) {
	if nodes, _, cause := d.archiveFaults(ArchiveUnreachable); nodes != nil {
		reason := "The archive cannot be reached from " + list(nodes) + ", so reads of archived entries fail there."
		if _, waits := d.latest.AwaitsRemaining(); waits {
			reason += " The recovery waits for it."
		}
		d.add(Finding{Status: Degraded, Problem: ArchiveUnreachable, Reason: reason + cause, NextStep: toReachArchive})
	}
	if _, g, cause := d.archiveFaults(ArchiveDamaged); g.all > 0 {
		d.add(Finding{Status: Degraded, Problem: ArchiveDamaged,
			Reason: "Archived entries of " + g.String() + " are missing or damaged." + cause,
			NextStep: "Remove any lifecycle rule that expires objects, and put the objects back. " +
				"If they are lost, use ALTER STREAM … ABANDON ENTRIES" + seeArchiveFaults})
	}
	if nodes, g, cause := d.archiveFaults(ArchiveUndecided); g.all > 0 {
		d.add(Finding{Status: Degraded, Problem: ArchiveUndecided, NextStep: toDecideRecords,
			Reason: "The recovery of " + g.String() + " waits, because a record in the archive is missing or in doubt." + cause})
	} else if _, waits := d.latest.AwaitsRemaining(); nodes != nil && waits {
		d.add(Finding{Status: Degraded, Problem: ArchiveUndecided, NextStep: toDecideRecords,
			Reason: "The recovery waits, because the archive may have forked or moved since the catalog's last change." + cause})
	}
	d.archiveOwner(a)
	if _, g, cause := d.archiveFaults(ArchiveBehind); g.all > 0 {
		d.add(Finding{Status: Degraded, Problem: ArchiveBehind,
			Reason:   fmt.Sprintf("Archiving of %v has been behind for over %.0f minutes.%s", g, archiveTolerance.Minutes(), cause),
			NextStep: "Remove the cause before the disks fill up" + seeArchiveFaults})
	}
	if nodes, _, cause := d.archiveFaults(ArchiveUnswept); nodes != nil {
		d.add(Finding{Problem: ArchiveUnswept, Reason: "The cluster cannot register in the archive, or objects that are no longer needed cannot be deleted." + cause,
			NextStep: "Check that the nodes may write and delete objects there."})
	}
	if len(a.Locations) > 0 && a.Locations[0].ID < a.Current {
		d.add(Finding{Problem: ArchiveMoving, Reason: "The archive is moving to another location.",
			NextStep: "Keep the previous location as long as SELECT * FROM walle.archive lists it."})
	}
}

// archiveOwner reports the most serious reason why the cluster is not the archive's only owner. A rival is another
// history of the cluster that has written to the archive. A copy of a cluster always has its original as a rival. The
// advice for a dispute would be wrong for a copy, so the case of a copy comes first.
func (d *diagnosis) archiveOwner(a *state.Archive) {
	if nodes, _, cause := d.archiveFaults(ArchiveForeign); nodes != nil {
		d.add(Finding{Status: Degraded, Problem: ArchiveForeign,
			Reason:   "This cluster may be a copy, so it only reads the archive, and no entry leaves the nodes." + cause,
			NextStep: "If it replaces the original for good, run ADOPT ARCHIVE. Otherwise move its archive" + seeArchiveFaults})
	} else if a.Rival != "" {
		d.add(Finding{Status: Degraded, Problem: ArchiveDisputed,
			Reason: "A copy or an abandoned history of this cluster has used the archive, so no object is deleted." +
				d.cause("it has written "+a.Rival),
			NextStep: "Run ADOPT ARCHIVE FORCE in the cluster that is to keep the archive, or move this one's" + seeArchiveFaults})
	} else if nodes, _, cause := d.archiveFaults(ArchiveUnconfirmed); nodes != nil {
		d.add(Finding{Problem: ArchiveUnconfirmed,
			Reason:   "This cluster cannot rule out that it is a clone, so it archives entries but deletes no object." + cause,
			NextStep: "If it is the original, run ADOPT ARCHIVE" + seeArchiveFaults})
	}
}

// archiveFaults returns the nodes that report a problem, the streams that have the problem and still exist, and one of
// the causes.
func (d *diagnosis) archiveFaults(p Problem) (nodes []string, streams *group, cause string) {
	var ids []replication.StreamID
	for _, n := range d.nodes {
		if f, ok := n.report.Archive[p]; ok {
			nodes, ids, cause = append(nodes, n.String()), append(ids, f.Streams...), d.cause(f.Cause)
		}
	}
	slices.Sort(ids)
	streams = new(group)
	for _, id := range slices.Compact(ids) {
		if desc, ok := d.latest.StreamByID(id); ok {
			streams.add(&desc, 0, d.viewer)
		}
	}
	return nodes, streams, cause
}

// cause returns a sentence to append to a reason. The text may contain addresses and names, which not every viewer is
// allowed to see.
func (d *diagnosis) cause(text string) string {
	if !d.viewer.Monitors {
		return ""
	}
	return " Cause: " + strings.TrimSuffix(quote.Line(text), ".") + "."
}
