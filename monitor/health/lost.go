package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// After a recovery, or with damage, all members of a stream may lack the same entries. No repair brings these back, so
// the operator must not be told to wait for one.

const (
	// gapsSettle is how long a node's gaps must stay unchanged before the node reports them. Until then, the node
	// may be filling them from a copy that it has set aside.
	gapsSettle = 2 * time.Second
	// reportedGaps limits the gaps of one replica in a report.
	reportedGaps = 8
)

func (c *Checker) settledGaps() map[replication.StreamID][]replication.Gap {
	all := make(map[replication.StreamID][]replication.Gap)
	for id := range idleFor(c.cfg.Engine.Status.Work().Repairs, gapsSettle) {
		gaps := c.cfg.Engine.Status.Gaps(id)
		all[id] = gaps[:min(len(gaps), reportedGaps)]
	}
	return all
}

// lostEntries returns the last run of entries that every member of d is known to lack, unless the archive or the copy
// on another node may have those entries.
func (s *survey) lostEntries(d *state.Desc) (lost replication.Gap, ok bool) {
	var common []replication.Gap
	for i, id := range d.Config.Nodes() {
		switch n := s.byID[id]; {
		case n == nil:
			return lost, false
		case i == 0:
			common = n.report.Gaps[d.ID]
		default:
			common = overlaps(common, n.report.Gaps[d.ID])
		}
	}
	if len(common) == 0 || d.IsRecovering() {
		return lost, false
	}
	sources := s.snapshot.Sources(*d)
	returned := func(id replication.NodeID) bool { return s.has(id) && s.byID[id].absence == "" }
	if len(sources.Former) > 0 || slices.ContainsFunc(sources.Lost, returned) {
		return lost, false
	}
	lost = common[len(common)-1]
	lost.Lo = max(lost.Lo, d.Extent().Last.ID+1)
	return lost, lost.Lo <= lost.Hi
}

// overlaps returns the entries that are in both lists. The HiChain of a resulting gap only tells whether both source
// gaps know theirs: it is 0 if either does not.
func overlaps(a, b []replication.Gap) (both []replication.Gap) {
	for _, x := range a {
		for _, y := range b {
			if x.Lo <= y.Hi && y.Lo <= x.Hi {
				both = append(both, replication.Gap{Lo: max(x.Lo, y.Lo), Hi: min(x.Hi, y.Hi), HiChain: min(x.HiChain, y.HiChain)})
			}
		}
	}
	return both
}

// lost reports the streams with entries that no member has, and gives the details of the first such stream.
func (d *diagnosis) lost() {
	g := &d.copies.lost
	if g.all == 0 {
		return
	}
	f := Finding{Status: Degraded, Problem: MissingCopies,
		Reason:   "Some entries of " + g.String() + " are on no member, so waiting will not bring them back.",
		NextStep: "See docs/operations/recovery.md#what-a-recovery-keeps, or after damage docs/operations/damage.md."}
	if first, ok := d.snapshot.StreamByID(g.first); ok && first.Consumer == nil {
		gap, _ := d.lostEntries(&first)
		f.Reason += fmt.Sprintf(" %s lacks entries %d to %d.", nameOf(&first), gap.Lo, gap.Hi)
		if first.Archives() || !first.Extent().Empty() {
			f.NextStep = fmt.Sprintf("Start a lost node that has them, if you can. Otherwise run ALTER STREAM %s "+
				"ABANDON ENTRIES %d TO %d. A trim would delete all archived entries too", quote.Name(first.Name), gap.Lo, gap.Hi) + seeArchiveFaults
		} else if gap.HiChain != 0 { // otherwise the entries are damaged, and a trim would have to go further
			f.NextStep = fmt.Sprintf("Start a lost node that has them, if you can. Otherwise save the entries before them, and "+
				"give up both with TRIM STREAM %s TO %d: see docs/operations/recovery.md#what-a-recovery-keeps.", quote.Name(first.Name), gap.Hi+1)
		}
	}
	d.add(f.about(g))
}
