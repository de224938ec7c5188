package health

import (
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/replication"
)

// A jump must be one finding that blames no single clock, and a date in the future must be a note.
func TestClockFindings(t *testing.T) {
	s := newSurvey(state.NewFold([]state.Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}}).Snapshot())
	for _, n := range s.nodes {
		n.report = report{CaughtUp: true, ClockAhead: -time.Hour, ClockJump: clock.Jump{By: -time.Hour, Left: time.Minute},
			Chores: chores{DatedAhead: {replication.SystemStream}}}
	}
	got := diagnose(s, census{}, Viewer{})
	if len(got) < 2 || got[0].Status != Degraded || !strings.Contains(got[0].Reason, "jumped back by 1h") ||
		got[1].Status != Well || !strings.Contains(got[1].Reason, "the catalog is dated in the future") {
		t.Errorf("%+v", got)
	}
}

// A slew must be one note, which names the greatest lead.
func TestSlewFinding(t *testing.T) {
	s := newSurvey(state.NewFold([]state.Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}}).Snapshot())
	for i, n := range s.nodes {
		lead := time.Duration(29+i) * time.Second
		n.report = report{CaughtUp: true, ClockSlew: clock.Slew{Lead: lead, Left: 10 * lead}}
	}
	got := diagnose(s, census{}, Viewer{})
	if len(got) < 2 || got[0].Status != Well || got[1].Problem != ClockSlewing ||
		!strings.Contains(got[1].Reason, "30s ahead") || !strings.Contains(got[1].NextStep, "5m0s") {
		t.Errorf("%+v", got)
	}
}
