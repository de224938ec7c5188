package state

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

// A stream must follow the arrows of the package comment, because the mover acts on its phase alone.
func TestPhases(t *testing.T) {
	m := newModel(t, 5, 0)
	step := func(what string, c Change, want Phase) Desc {
		t.Helper()
		m.apply(c)
		if got := m.stream().Phase(); got != want {
			t.Fatalf("%s: phase %d, want %d", what, got, want)
		}
		return m.stream()
	}
	backfilled := func(d Desc) Change { return &StreamBackfilled{ID: d.ID, From: d.Config.Number} }

	d := step("created", &StreamCreated{Name: "s", Members: []replication.NodeID{1, 2, 3}}, PhaseStable)
	place := &PlaceAltered{From: d.Config.Number, Members: []replication.NodeID{1, 4, 5}, Pinned: true, Replicas: 3}
	d = step("asked to move", &StreamAltered{ID: d.ID, Place: place}, PhaseMoving)
	d = step("reverted", d.with(d.Config.Old, nil).Step(""), PhaseBackfilling)
	step("complete on the old members", backfilled(d), PhasePending)
	d = step("tried again", m.fold.now.Plan(m.view(), &m.from)[0], PhaseMoving)
	d = step("taken over", d.with(d.Config.Members, nil).Step(""), PhaseBackfilling)
	d = step("complete", backfilled(d), PhaseStable)

	d = step("moved again", d.with([]replication.NodeID{1, 2, 4}, d.Config.Members).Step(""), PhaseMoving)
	survivor := []replication.NodeID{1}
	step("majority lost", &StreamRecovered{ID: d.ID, From: d.Config.Number, Survivors: survivor}, PhaseRecovering)

	m = newModel(t, 1, 0)
	step("created with too few nodes", &StreamCreated{Name: "s", Members: survivor, Replicas: 3}, PhasePending)
}
