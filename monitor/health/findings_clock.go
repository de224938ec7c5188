package health

import (
	"fmt"
	"time"

	"github.com/walle-log/walle/engine/clock"
)

// clockJump reports a jump of the majority's clocks. The nodes wait for a while before they trust the new time.
// clockJump adds one finding, from the node that has the longest wait left.
func (d *diagnosis) clockJump() {
	var jump clock.Jump
	for _, n := range d.nodes {
		if n.report.ClockJump.Left > jump.Left {
			jump = n.report.ClockJump
		}
	}
	if jump.By == 0 {
		return
	}
	direction, uses := "ahead", "go on from the former time"
	if jump.By < 0 {
		direction = "back"
	}
	if jump.Taken {
		uses = "had just started, so they use the new time"
	}
	d.add(Finding{Status: Degraded, Problem: ClockJumped,
		Reason: fmt.Sprintf("The clocks have jumped %s by %v. The nodes %s, and delete nothing by age.", direction, jump.By.Abs(), uses),
		NextStep: fmt.Sprintf("If the new time is wrong, correct the clocks or stop the nodes within %v: then they will trust it.",
			jump.Left.Round(time.Second))})
}

// clockSlew reports that the nodes' time is slewing back to their clocks. It adds one finding, from the node that
// is furthest ahead. It is only a note, because a slew ends by itself.
func (d *diagnosis) clockSlew() {
	var slew clock.Slew
	for _, n := range d.nodes {
		if n.report.ClockSlew.Lead > slew.Lead {
			slew = n.report.ClockSlew
		}
	}
	if slew.Lead > 0 {
		d.add(Finding{Problem: ClockSlewing,
			Reason: fmt.Sprintf("The clocks were set back, and the nodes' time is still up to %v ahead of them. "+
				"now() and appended_at are ahead by that much, and scheduled jobs come early.", slew.Lead),
			NextStep: fmt.Sprintf("Wait for %v: the nodes run 10%% slower until the clocks have caught up.", slew.Left)})
	}
}

// datedAhead reports the streams whose last entry lies in the future. The finding is only a note, which leaves the
// cluster's status well. The date may be a year ahead, and a degraded status would hold up every rolling restart until
// then.
func (d *diagnosis) datedAhead() {
	if g := d.choresOf(DatedAhead, d.nodes...); g.all > 0 {
		d.add(Finding{Problem: DatedAhead,
			Reason: "The last entry of " + g.String() + " is dated in the future, and new entries get that date too. " +
				"Retention keeps them longer, and a restore to a time leaves them out.",
			NextStep: "Check the clocks. Until that date, trim and restore by entry_id: see docs/operations/clocks.md."})
	}
}
