package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// laterTerms is enough terms for the members to forget those before them.
const laterTerms = 8

// leaveInDoubt makes n6 leave a stream with the entries 1 and 2. It is cut off, and does not know whether entry 2 is
// committed. Then n7 and n8 append an entry in each of laterTerms.
func (s *scene) leaveInDoubt(committed bool) replication.StreamID {
	id := s.create(time.Second, 6, 7, 8).ID
	if committed {
		writer := s.claim(7)
		s.append(writer)
		s.elapse(2 * time.Second)
		s.missCommit(6, id, func() error { return s.tryAppend(writer) })
		s.release(writer)
	} else {
		writer := s.claim(6)
		s.append(writer)
		cutOff(s.host(6))
		if err := s.tryAppend(writer); err == nil || s.tail(6, id) != 2 {
			s.Fatalf("n6 alone has appended up to entry %d: %v", s.tail(6, id), err)
		}
	}
	s.moveAndWait(7, 8)
	for range laterTerms {
		writer := s.claim(7)
		s.append(writer)
		s.release(writer)
	}
	return id
}

func (s *scene) moveAndWait(members ...int) {
	s.move(members...)
	s.elapse(10 * time.Second)
}

// reconnect undoes cutOff, and lets the node read the catalog.
func (s *scene) reconnect(n int) {
	for other := range s.world.hosts {
		s.connect(n, other+1)
	}
	s.elapse(10 * time.Second)
}

// wantTailKept demands that n6 has entry 2 in a void copy.
func (s *scene) wantTailKept(id replication.StreamID) {
	s.Helper()
	copies := s.on(6).engine.Replicas.Copies(id, false)
	if !slices.ContainsFunc(copies, func(c engine.Copy) bool { return c.Void && c.First == 2 && c.Tail == 2 }) {
		s.Fatalf("the replica on n6 ends at entry %d, and its other copies are %+v", s.tail(6, id), copies)
	}
}

// wantSettled demands that soon the stream has so many entries, and n6 no copy beside its replica.
func (s *scene) wantSettled(id replication.StreamID, entries int) {
	s.Helper()
	s.elapse(time.Minute)
	if got, _, err := s.on(9).read(s.Context(), "s", true); len(got) != entries || err != nil {
		s.Errorf("a read returns %d of %d entries, %v", len(got), entries, err)
	}
	if copies := s.on(6).engine.Replicas.Copies(id, false); len(copies) > 0 {
		s.Errorf("n6 keeps %+v", copies)
	}
	log, err := s.world.catalogLog()
	s.must(err)
	s.must(s.world.checkCopies(log))
}

// A former member has an acknowledged entry that it does not know to be committed. The other survivor has forgotten the
// term of that entry, and has not copied it yet. Neither its summary nor the recovery may delete the last copy.
func TestSurvivorOlderThanHistory(t *testing.T) {
	// loseMembers leaves n6, and n9, which lacks all entries up to lastMissing.
	loseMembers := func(s *scene, lastMissing replication.EntryID) replication.StreamID {
		id := s.leaveInDoubt(true)
		s.host(9).slowCopies(100 * time.Millisecond)
		s.move(7, 8, 9)
		s.await("n9 has copied a part", func() bool { return s.on(9).engine.LastMissing(id) == lastMissing })
		s.crash(7, 8)
		s.reconnect(6)
		return id
	}
	t.Run("fills the gap", func(t *testing.T) {
		stageScene(t, calm(9, equal), func(s *scene) {
			id := loseMembers(s, 2)
			s.recoverFrom(9)
			s.wantSettled(id, 2+laterTerms)
		})
	})
	t.Run("ends within the gap", func(t *testing.T) {
		stageScene(t, calm(9, equal), func(s *scene) {
			id := loseMembers(s, 4)
			s.recoverFrom(9)
			s.elapse(time.Minute)
			s.wantTailKept(id)
		})
	})
}

// A node becomes a member again while all complete members are down. It must keep the entry whose term they have
// forgotten, also across a crash, and give it up by itself when the members are complete.
func TestMemberOlderThanHistory_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, test := range map[string]struct {
		committed bool
		first     replication.EntryID
		entries   int
	}{
		"acknowledged":    {true, 1, 2 + laterTerms},
		"never committed": {false, 1, 1 + laterTerms},
		"trimmed":         {true, 3, laterTerms},
	} {
		t.Run(name, func(t *testing.T) {
			stageScene(t, calm(9, equal), func(s *scene) {
				id := s.leaveInDoubt(test.committed)
				s.host(5).slowCopies(stalled)
				s.host(9).slowCopies(stalled)
				s.moveAndWait(7, 8, 9)
				s.crash(8)
				s.moveAndWait(5, 7, 9)
				s.crash(7)
				s.reconnect(6)
				s.moveAndWait(5, 6, 9)
				s.wantTailKept(id)
				s.crash(6)
				s.start(6)
				s.elapse(10 * time.Second)
				s.wantTailKept(id)

				s.host(5).slowCopies(0)
				s.host(9).slowCopies(0)
				trim := engine.TrimRequest{Stream: id, Config: s.stream().Config, First: test.first}
				_, _ = s.on(9).engine.Trim(s.withTimeout(), trim) // within a gap, it stops short
				s.start(7, 8)
				s.elapse(time.Minute)
				_, err := s.on(9).engine.Trim(s.withTimeout(), trim)
				s.must(err)
				s.wantSettled(id, test.entries)
			})
		})
	}
}
