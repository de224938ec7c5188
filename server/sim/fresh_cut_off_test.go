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
// so the statement has to outlast the lease, or else warn.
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
			if end, _ := s.endOn(writer, engine.Fresh); !warns && !end.CutOff {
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
