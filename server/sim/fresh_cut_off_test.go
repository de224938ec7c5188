package sim

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// testRemovalBehindWriter removes the only entry of a stream while the writer's node is cut off. Reads there ask nobody,
// so the statement has to outlast the lease. A long lease gives a warning, and reads must not rely on all of it.
func testRemovalBehindWriter(t *testing.T, remove func(s *scene, on *session) (warns bool)) {
	for _, lease := range []time.Duration{state.LeaseShared, state.LeaseDefault, time.Minute} {
		stageScene(t, calm(3, oneRegion), func(s *scene) {
			s.create(lease, 1, 2, 3)
			other, followers := s.catalogRoles()
			writer := slices.Min(followers)
			s.append(s.claim(writer))
			s.elapse(10 * localTrip)
			defer cutOff(s.host(writer))()
			began := time.Now()
			warns := remove(s, s.on(other))
			if took := time.Since(began); warns != (lease == time.Minute) || took > min(lease, 15*time.Second)+2*time.Second {
				s.Errorf("with a lease of %v, the statement takes %v, and warns: %v", lease, took, warns)
			}
			if end, _ := s.endOn(writer, engine.Fresh); !end.CutOff {
				s.Errorf("with a lease of %v, the writer's node finds %+v", lease, end)
			}
		})
	}
}

func TestFreshTrimBehindWriter(t *testing.T) {
	testRemovalBehindWriter(t, func(s *scene, on *session) bool {
		d, err := on.trim(s.Context(), "s", 2)
		s.must(err)
		return !on.engine.Ends.AwaitTrimmed(s.Context(), engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 2})
	})
}

func TestFreshDropBehindWriter(t *testing.T) {
	testRemovalBehindWriter(t, func(s *scene, on *session) bool {
		_, err := on.catalog.Statements.Drop(s.Context(), catalog.DropRequest{Ref: s.stream().Ref()})
		if !errors.As(err, new(*catalog.UnheardError)) {
			s.must(err)
		}
		return err != nil
	})
}

// With a long lease, the writer's node asks a majority now and then, even in other regions, and not for each read.
func TestFreshWithLongLease(t *testing.T) {
	stageScene(t, calm(3, func(_, _ int) time.Duration { return roundTrip }), func(s *scene) {
		s.crash(3)
		s.elapse(time.Second)
		s.host(3).self.Region = "far"
		s.start(3)
		s.elapse(10 * time.Second)
		s.create(time.Hour, 1, 2, 3)
		s.append(s.claim(3))
		for range 2 {
			s.elapse(15 * time.Second)
			if end, took := s.endOn(3, engine.Fresh); !end.Confirmed || took < roundTrip {
				s.Errorf("after a pause, the writer's node finds %+v in %v", end, took)
			}
			s.elapse(10 * time.Second)
			s.wantFresh(3, 1, 0)
		}
	})
}

// A writer that misses a trim, and keeps its lease, must learn of the trim from its next renewal.
func TestFreshTrimMissedByWriter(t *testing.T) {
	stageScene(t, calm(3, oneRegion), func(s *scene) {
		s.create(state.LeaseDefault, 1, 2, 3)
		other, followers := s.catalogRoles()
		writer := slices.Min(followers)
		s.append(s.claim(writer))
		s.elapse(10 * localTrip)
		heal := cutOff(s.host(writer))
		_, err := s.on(other).trim(s.Context(), "s", 2)
		s.must(err)
		s.elapse(time.Second)
		heal()
		s.elapse(state.LeaseDefault / 2)
		if end := s.wantFresh(writer, 1, 0); end.First != 2 {
			s.Errorf("the writer's node finds %+v", end)
		}
	})
}
