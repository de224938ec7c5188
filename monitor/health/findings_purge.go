package health

import (
	"fmt"
	"time"
)

// purges reports the nodes that have not completed a purge for twice purge_interval.
func (d *diagnosis) purges() {
	for _, p := range d.latest.Purges() {
		if !p.IsLate(d.timeOfDay) {
			continue
		}
		since := "It has never completed one."
		if !p.UpTo.IsZero() {
			since = "Its files may still have data that was deleted after " + p.UpTo.UTC().Format(time.DateTime) + " UTC."
		}
		d.add(Finding{Status: Degraded, Problem: PurgeLate, Node: p.Node.Name,
			Reason:   fmt.Sprintf("The purge of node %s is late. %s", p.Node.Name, since),
			NextStep: "SELECT * FROM walle.purges shows what holds it back. If purges only take long, raise purge_interval."})
	}
}
