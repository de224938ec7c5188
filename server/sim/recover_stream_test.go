package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// A recovery makes a node forget how far a stream is committed. A read that finds no majority must then fail, and not
// take the word of a survivor that has not heard of the commit.
func TestReadDuringRecovery(t *testing.T) {
	// loseMajority leaves only n7, which is cut off with an entry that it does not know to be committed. n6 has read it.
	loseMajority := func(s *scene, writer int) state.Desc {
		d := s.create(time.Minute, 7, 8, 9)
		claimed := s.claim(writer)
		s.missCommit(7, d.ID, func() error { return s.tryAppend(claimed) })
		if entries, _, err := s.on(6).read(s.Context(), "s", false); len(entries) != 1 {
			s.Fatalf("n6 reads %v, %v", entries, err)
		}
		s.crash(8, 9)
		return d
	}
	// beginRecovery returns when n6 knows of a recovery, which waits for n7.
	beginRecovery := func(s *scene, d state.Desc) {
		c := s.on(1).catalog
		s.world.calls.start("RECOVER FROM", func() { _, _ = c.Statements.RecoverStream(s.Context(), d, idsOf(s.hosts(7))) })
		s.await("n6 knows of the recovery", func() bool { now, _ := s.on(6).catalog.Snapshot().Stream("s"); return now.IsRecovering() })
	}
	read := func(s *scene, d state.Desc) {
		s.connect(6, 7)
		if entries, err := s.on(6).scan(s.Context(), d); engine.KindOf(err) != engine.KindNoQuorum {
			s.Errorf("the read returns %v, %v. One entry was acknowledged", entries, err)
		}
	}
	t.Run("asking", func(t *testing.T) { // the recovery begins while the read waits for a majority
		stageScene(t, calm(9, equal), func(s *scene) {
			d := loseMajority(s, 9)
			done := s.world.calls.start("a read", func() { read(s, d) })
			beginRecovery(s, d)
			<-done
		})
	})
	t.Run("leased", func(t *testing.T) { // the reader's node has a claim whose lease is still valid
		stageScene(t, calm(9, equal), func(s *scene) {
			d := loseMajority(s, 6)
			beginRecovery(s, d)
			read(s, d)
		})
	})
}

// Until a term has served after a recovery, an acknowledged entry may be on one of the two members alone. A linearizable
// read must not miss it.
func TestReadWhatOneSurvivorHas(t *testing.T) {
	stageScene(t, calm(7, equal), func(s *scene) {
		s.create(time.Minute, 4, 5, 6, 7)
		writer := s.claim(7)
		s.append(writer)
		s.elapse(time.Second)
		s.crash(4)
		s.append(writer)
		s.crash(6, 7)
		mend := s.deafen(4, 5) // so that it does not catch up, and no term begins
		s.start(4)
		s.recoverFrom(4, 5)
		if d := s.stream(); s.tail(4, d.ID) != 1 || len(established(d.Config).Members) != 2 {
			s.Fatalf("n4 has %d entries, and the members are %v", s.tail(4, d.ID), d.Config)
		}
		mend()
		if point, err := s.on(1).engine.ReadPoint(s.Context(), s.stream().ID, s.stream().Config); point != 2 {
			s.Errorf("a linearizable read ends at entry %d, %v. Entry 2 was acknowledged", point, err)
		}
	})
}

// The members take a survivor that has missed the first claim after a recovery for void, and do not let it catch up. A
// change of members that needs its copy must end all the same, although no client claims the stream.
func TestSurvivorMissesFirstClaim(t *testing.T) {
	stageScene(t, calm(9, allNear), func(s *scene) {
		s.create(time.Second, 4, 5, 6, 7, 8, 9)
		writer := s.claim(4)
		s.append(writer)
		s.release(writer)
		s.crash(7, 8, 9)
		s.elapse(3*time.Second/2 - s.world.now()%time.Second) // the planner looks each second, and must not choose the members
		s.recoverFrom(4, 5, 6)                                // n4 and n5 are the members
		s.crash(6)
		s.host(1).slowCopies(stalled)
		s.move(1, 4, 6)
		s.elapse(10 * time.Second)
		if config := s.stream().Config; config.Old == nil {
			s.Fatalf("the change has ended without n6: %v", config)
		}
		s.start(6)
		s.await("the change has ended", func() bool { return s.stream().Config.Old == nil })
		if config := s.stream().Config; !config.Has(s.host(6).self.ID) {
			s.Errorf("the change was taken back: %v", config)
		}
	})
}

// A lone survivor may have a gap that no disk can fill. The simulator must not take the stream for settled before its
// operator has trimmed it: reads would fail, as they should.
func TestSurvivorBringsGap(t *testing.T) {
	stageScene(t, calm(3, equal), func(s *scene) {
		d := s.create(time.Second, 1, 2, 3)
		s.elapse(time.Second)
		s.host(3).shut()
		writer := s.claim(1)
		s.append(writer)
		s.release(writer)
		s.host(3).slowCopies(stalled)
		s.start(3)
		s.claim(2)
		s.await("n3 has a gap", func() bool { return s.on(3).engine.LastMissing(d.ID) == 1 })
		s.host(3).shut()
		s.crash(1, 2)
		s.must(s.host(3).recoverCatalog(s.hosts(1, 2)))
		s.start(3)
		s.await("the stream is recovered", func() bool { return s.stream().Config.Recovered > 0 })
		if left := s.world.unsettled(); !slices.ContainsFunc(left, func(what string) bool { return strings.Contains(what, "not trimmed") }) {
			s.Errorf("what is left to do: %q", left)
		}
		if left := s.world.within(healing, s.world.mending(s.world.unsettled)); left != nil {
			s.Errorf("what is left to do after the operator's work: %q", left)
		}
		if entries, _, err := s.on(3).read(s.Context(), "s", true); len(entries) > 0 || err != nil {
			s.Errorf("a read returns %v, %v", entries, err)
		}
	})
}
