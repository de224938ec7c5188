package health

import (
	"fmt"

	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
)

// damageReport is the part of a report about the damage that a node has found on its disk since it started.
type damageReport struct {
	Damaged     uint64 // entries, files and sectors
	Unrepaired  uint64 // entries that are still damaged
	MayNotStart bool
}

func damageOf(t scrub.Totals) damageReport {
	return damageReport{Damaged: t.Ranges, Unrepaired: t.Damaged - t.Repaired, MayNotStart: t.MayNotStart}
}

// nodeDamage reports the worst damage on a node's disk, apart from replicas in quarantine.
func (d *diagnosis) nodeDamage(n *nodeState) {
	f := Finding{Status: Degraded, Problem: Damage, Node: n.Name}
	switch r := n.report.damageReport; {
	case r.MayNotStart:
		f.Reason = fmt.Sprintf("Node %v may not start again: a file that it needs for that is damaged.", n)
		f.NextStep = fmt.Sprintf("Do not stop it. Run walle node drain %s, and replace its disk.", quote.Word(n.Name))
	case r.Unrepaired > 0:
		f.Reason = fmt.Sprintf("Node %v has not repaired %s yet.", n, plural.Count(r.Unrepaired, "damaged entry", "damaged entries"))
		f.NextStep = "Repair needs another member with these entries, and walle.replicas names their streams. " +
			"If there is none, see docs/operations/damage.md."
	case r.Damaged > 0:
		f.Status, f.Reason = Well, fmt.Sprintf("Node %v has found damaged entries on its disk since it started.", n)
		f.NextStep = "They are repaired from other copies. Check the hardware: see docs/operations/damage.md."
	default:
		return
	}
	d.add(f)
}
