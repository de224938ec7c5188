package sim

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// testRemovalBehindWriter removes the only entry of a stream while the writer's node is cut off. Reads there ask nobody,
// so the statement has to outlast the lease. It does not outlast a long one, so reads must not rely on all of that. This
// also holds if a claim with FORCE has fenced the writer, and is waiting for its lease.
func testRemovalBehindWriter(t *testing.T, remove func(s *scene, on *session, longLease bool)) {
	for _, test := range []struct {
		lease  time.Duration
		forced bool
	}{
		{state.LeaseShared, false}, {state.LeaseDefault, false}, {time.Minute, false},
		{state.LeaseDefault, true}, {time.Minute, true},
	} {
		lease := test.lease
		stageScene(t, calm(3, oneRegion), func(s *scene) {
			s.create(lease, 1, 2, 3)
			other, followers := s.catalogRoles()
			writer := slices.Min(followers)
			s.append(s.claim(writer))
			s.elapse(10 * localTrip)
			defer cutOff(s.host(writer))()
			if test.forced {
				defer s.force(other)()
			}
			began := time.Now()
			remove(s, s.on(other), lease == time.Minute)
			if took := time.Since(began); took > min(lease, 15*time.Second)+2*time.Second {
				s.Errorf("with %+v, the statement takes %v", test, took)
			}
			s.wantCutOff(writer)
		})
	}
}

// force fences the writer of "s" with a claim that goes on waiting for the lease, until giveUp.
func (s *scene) force(n int) (giveUp func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var claiming sync.WaitGroup
	claiming.Go(func() { _, _, _ = s.on(n).claim(ctx, "s", engine.Force) })
	s.elapse(time.Second)
	return func() {
		cancel()
		claiming.Wait()
	}
}

// If all nodes answer, neither TRIM nor DROP has a reason to wait for the lease of a fenced writer.
func TestFreshRemovalBesideFencedWriter(t *testing.T) {
	stageScene(t, calm(3, oneRegion), func(s *scene) {
		s.create(time.Hour, 1, 2, 3)
		s.append(s.claim(1))
		defer s.force(2)()
		began := time.Now()
		d, err := s.on(3).trim(s.Context(), "s", 2)
		s.must(err)
		known := s.on(3).engine.Ends.AwaitTrimmed(s.Context(), engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 2})
		_, err = s.on(3).catalog.Statements.Drop(s.Context(), catalog.DropRequest{Ref: d.Ref()})
		if took := time.Since(began); !known || err != nil || took > 2*time.Second {
			s.Errorf("the statements take %v; the trim is known: %v; the drop returns %v", took, known, err)
		}
	})
}

func TestFreshTrimBehindWriter(t *testing.T) {
	testRemovalBehindWriter(t, func(s *scene, on *session, _ bool) {
		d, err := on.trim(s.Context(), "s", 2)
		s.must(err)
		if !on.engine.Ends.AwaitTrimmed(s.Context(), engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 2}) {
			s.Error("the trim is not confirmed")
		}
	})
}

// A writer that renews a short lease asks no other node for its reads. Without its answer, a trim is not confirmed.
func TestFreshTrimBesideUnreachableWriter(t *testing.T) {
	stageScene(t, calm(5, oneRegion), func(s *scene) {
		s.create(state.LeaseDefault, 1, 2, 3)
		s.append(s.claim(4))
		on, writer, trimmer := s.on(5), s.host(4), s.host(5)
		defer writer.world.cutLinks(func(from, to *host) bool { return from == writer && to == trimmer })()
		d, err := on.trim(s.Context(), "s", 2)
		s.must(err)
		if on.engine.Ends.AwaitTrimmed(s.Context(), engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 2}) {
			s.Error("the trim is confirmed")
		}
	})
}

func TestFreshDropBehindWriter(t *testing.T) {
	testRemovalBehindWriter(t, func(s *scene, on *session, longLease bool) {
		ctx, cancel := context.WithTimeout(s.Context(), time.Hour) // a long statement_timeout must not lengthen the wait
		defer cancel()
		_, err := on.catalog.Statements.Drop(ctx, catalog.DropRequest{Ref: s.stream().Ref()})
		if !errors.As(err, new(*catalog.UnheardError)) {
			s.must(err)
		}
		if warns := err != nil; warns != longLease {
			s.Errorf("the lease is long: %v; the drop warns: %v", longLease, warns)
		}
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
		if end := s.wantFresh(writer, 1, localTrip); end.First != 2 { // it asks whether a majority has the trim
			s.Errorf("the writer's node finds %+v", end)
		}
	})
}
