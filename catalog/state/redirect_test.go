package state

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// A change must not wait for ever for a member that is absent for long or dropped. It keeps its purpose if it can.
func TestPlanRedirects(t *testing.T) {
	type ids = []replication.NodeID
	for _, c := range []struct {
		name          string
		nodes         int
		old, members  ids
		lost          replication.NodeID
		want, wantOld ids
	}{
		{"another node takes the place", 5, ids{1, 2, 3}, ids{1, 2, 4}, 4, ids{1, 2, 5}, ids{1, 2, 3}},
		{"the other new members stay", 6, ids{1, 2, 3}, ids{1, 2, 3, 4, 5}, 4, ids{1, 2, 3, 5, 6}, ids{1, 2, 3}},
		{"no other node", 4, ids{1, 2, 3}, ids{1, 2, 4}, 4, ids{1, 2, 3}, nil},
		{"too few nodes", 5, ids{1, 2, 3}, ids{1, 2, 3, 4, 5}, 4, ids{1, 2, 3}, nil},
		{"a member that was to leave stays", 4, ids{1, 2, 3, 4}, ids{1, 2, 3}, 3, ids{1, 2, 4}, ids{1, 2, 3, 4}},
	} {
		for how, lose := range map[string]func(*model){
			"absent":  func(m *model) { m.away[c.lost] = true },
			"dropped": func(m *model) { m.apply(&NodeChanged{ID: c.lost, State: NodeDropped}) },
		} {
			m := newModel(t, c.nodes, 0)
			m.apply(&StreamCreated{Name: "s", Members: c.old, Pinned: true})
			d, _ := m.fold.now.Stream("s")
			m.apply(d.with(c.members, c.old).Step(""))
			lose(m)
			for _, step := range m.fold.now.Plan(m.view(), &m.from) {
				m.apply(step)
			}
			if d, _ = m.fold.now.Stream("s"); !slices.Equal(d.Config.Members, c.want) || !slices.Equal(d.Config.Old, c.wantOld) {
				t.Errorf("%s, %s: the stream has %v", c.name, how, d.Config)
			}
		}
	}
}

// A drain can end while a member that stays is absent. To take it back would only make the next plan begin it again.
func TestPlanLetsChangeEnd(t *testing.T) {
	m := newModel(t, 4, 0)
	m.apply(&StreamCreated{Name: "s", Members: []replication.NodeID{1, 2, 3}})
	d, _ := m.fold.now.Stream("s")
	d = d.with([]replication.NodeID{1, 2, 4}, d.Config.Members)
	m.apply(d.Step(""))
	m.away[2], m.away[3] = true, true
	if next, ok := m.fold.now.topology(m.view()).redirected(d); ok {
		t.Errorf("the stream gets %v", next.Config)
	}
}

// A move for balance whose new member is lost must not go on with a node that spreads the stream worse.
func TestRedirectKeepsSpread(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "eu/c", "eu/c", "eu/a")
	m.put("s", 0, 1, 2, 3)
	d := m.stream()
	m.apply(d.with([]replication.NodeID{1, 2, 4}, d.Config.Members).Step(""))
	m.away[4] = true
	m.planOnce()
	if got := m.zones("s"); got != "eu/a eu/b eu/c" {
		t.Errorf("the stream moves to %s", got)
	}
}
