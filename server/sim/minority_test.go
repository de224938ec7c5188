package sim

import (
	"errors"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
)

// Each lasting fault, in a cluster without other faults. The seeds combine them with the effects of earlier ones.
func TestMajorityIsEnough(t *testing.T) {
	for _, fault := range lastingFaults {
		t.Run(fault.name, func(t *testing.T) {
			with := calm(3, allNear)
			with.shared = true
			stageScene(t, with, func(s *scene) {
				writer, others := s.catalogRoles()
				members := s.hosts(writer, others[0], others[1])
				(&minority{world: s.world, random: s.world.chance(forMinority), fault: fault, members: members}).run()
				s.mustSettle()
			})
		})
	}
}

// A transaction must refuse to rename a stream that has a leader, so the simulator must not demand that of one.
func TestRotationUsesNoTransaction(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		s.world.options.Drafts = true
		m := &minority{world: s.world, random: s.world.chance(forMinority), members: s.hosts(1, 2, 3)}
		m.demand(s.host(1), "claimed", m.create)
		writer := m.client(s.host(1), "claimed")
		writer.claim()
		m.rotate(writer)
		if _, renamed := s.world.newest().Stream("rotated"); !renamed || s.world.struck["draft that meets a leader"] {
			s.Errorf("the stream is renamed: %t, after %v", renamed, s.world.struck)
		}
	})
}

// The writer on n2 follows the catalog through n3. A RENAME on n1 must find that out, and end without a warning.
func TestRenameAcrossBrokenLink(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		s.createWritten(1, 2, 3)
		writer := s.claim(2)
		defer s.deafen(1, 2)()
		defer s.deafen(2, 1)()
		s.elapse(silentFor) // n1 grants no lease any more
		_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Rename: "other"})
		s.must(err)
		if s.tryAppend(writer) == nil {
			s.Error("an entry is acknowledged under a name that the stream has lost")
		}
	})
}

// An ALTER that sets a placement together with another option must also wait for the writer's node, or warn.
func TestAlterWithPlacementAwaitsWriter(t *testing.T) {
	stageScene(t, calm(7, allNear), func(s *scene) {
		s.createWritten(7)
		s.claim(6)
		defer s.deafen(6, 1, 2, 3, 4, 5)()
		_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{
			Name: "s", Options: state.Options{MaxLease: state.LeaseMin}, Place: &state.Placement{Replicas: 1},
		})
		if !errors.As(err, new(*catalog.UnheardError)) {
			s.Errorf("the ALTER does not warn: %v", err)
		}
	})
}

// The writer on n6 hears from no member of the catalog. None of them may confirm that it knows of a RENAME.
func TestRenameWithoutAnyLink(t *testing.T) {
	stageScene(t, calm(7, allNear), func(s *scene) {
		s.createWritten(7)
		s.claim(6)
		defer s.deafen(6, 1, 2, 3, 4, 5)()
		_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Rename: "other"})
		if !errors.As(err, new(*catalog.UnheardError)) {
			s.Errorf("the RENAME does not warn: %v", err)
		}
	})
}
