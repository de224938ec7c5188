package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/clock"
)

const (
	month     = 30 * 24 * time.Hour
	clockHold = time.Minute
)

func stageClocks(t *testing.T, script func(*scene)) {
	with := calm(3, allNear)
	with.clockHold = clockHold
	stageScene(t, with, script)
}

// setClocks makes the clocks of some nodes wrong by so much.
func (s *scene) setClocks(ahead time.Duration, nodes ...int) {
	for _, h := range s.hosts(nodes...) {
		h.ahead.Store(int64(ahead))
	}
}

// wantRetained has the nodes apply a retention of about a month to "s", and counts its entries then.
func (s *scene) wantRetained(want int) {
	s.Helper()
	limit := state.Options{Retention: state.Retention{Age: month - s.world.now()}} // a lower limit applies at once
	_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Options: limit})
	s.must(err)
	s.elapse(time.Second)
	if got, _, err := s.on(1).read(s.Context(), "s", true); len(got) != want || err != nil {
		s.Fatalf("%d entries are left, want %d: %v", len(got), want, err)
	}
}

// A bad source of time reaches the machines one by one, a node restarts, and the clocks return. No entry may be deleted or
// get a wrong date.
func TestClocksJumpAndReturn(t *testing.T) {
	for seed := range uint64(8) {
		stageClocks(t, func(s *scene) {
			r := rand.New(rand.NewPCG(seed, 0))
			id, entries, restart := s.createWritten(1, 2, 3), 3, 3+1+r.IntN(5)
			s.elapse(clockHold)
			for _, ahead := range []time.Duration{[...]time.Duration{12 * month, -12 * month}[seed%2], 0} {
				for _, i := range r.Perm(3) {
					s.setClocks(ahead, i+1)
					s.elapse(between(r, 0, 2*time.Second))
					n := 1 + r.IntN(3)
					if entries == restart {
						s.crash(n)
						s.start(n)
						<-s.on(n).catalog.CaughtUp()
					}
					writer, before := s.claim(n), time.Now().Add(-100*time.Millisecond)
					s.append(writer)
					s.release(writer)
					entries++
					s.wantRetained(entries)
					if at := writer.engine.Status.LastAppendedAt(id); at.Before(before) || at.After(time.Now()) {
						s.Fatalf("seed %d: n%d has dated entry %d %v", seed, n, entries, at)
					}
				}
			}
		})
	}
}

// Nodes that have just started date entries by a new time at once, but must not delete by it before it has lasted.
// Even then, the entries that they have dated by the former time are only a minute old.
func TestClocksJumpAfterStart(t *testing.T) {
	stageClocks(t, func(s *scene) {
		id := s.createWritten(1, 2, 3)
		s.setClocks(12*month, 1, 2, 3)
		s.elapse(15 * time.Second)
		s.append(s.claim(1))
		s.wantRetained(4)
		s.crash(2)
		s.start(2)
		<-s.on(2).catalog.CaughtUp()
		if at := s.on(2).engine.Status.LastAppendedAt(id); !clock.IsFuture(at, time.Now()) {
			s.Errorf("after a restart, the last entry is dated %v", at)
		}
		s.elapse(clockHold)
		s.wantRetained(4)
		if at := s.on(1).engine.Limits.ExpiryTime(s.Context()); !clock.IsFuture(at, time.Now()) {
			s.Errorf("after the hold, data expire by %v", at)
		}
	})
}

// All machines are paused for longer than the retention. The entries that the nodes then date by the former time must not
// be deleted, not even by a member that has restarted and does not know of the pause.
func TestClocksAfterPause(t *testing.T) {
	stageClocks(t, func(s *scene) {
		s.createWritten(1, 2, 3)
		s.elapse(3 * clockHold)
		s.setClocks(2*month, 1, 2, 3)
		s.elapse(15 * time.Second)
		s.append(s.claim(2))
		s.elapse(2 * clockHold)
		s.crash(1)
		s.start(1)
		<-s.on(1).catalog.CaughtUp()
		s.wantRetained(1)
		if first := s.on(1).engine.Limits.OldBefore(s.Context(), month); first.Before(time.Now()) {
			s.Errorf("n1 knows of the pause: entries are old before %v", first)
		}
	})
}
