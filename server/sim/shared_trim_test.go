package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/archiver"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// trimOnlyOn makes a trim fail that reaches one replica. Until the network is unmuted, no other node hears of a trim
// without asking for a replica's status, or reading from it.
func (s *sharing) trimOnlyOn(node int, first replication.EntryID) {
	s.Helper()
	s.elapse(2 * time.Second) // the replicas store the commit
	s.world().net.mute(replication.Trim{}, replication.Trimmed{})
	_, err := s.nodes[node].engine.Trim(s.Context(), engine.TrimRequest{Stream: s.desc.ID, Config: s.desc.Config, First: first})
	if engine.KindOf(err) != engine.KindUnknown {
		s.Fatalf("the trim returns %v", err)
	}
}

// The sequencer's node hears of a trim from n3, which is then lost. The others still have the key's first version.
func TestSequencerKeepsKeyOfFailedTrim(t *testing.T) {
	withShared(t, localTrip, keepKeyOfFailedTrim)
}

// In a cluster with an archive, a node also remembers that the entries were not evicted. It must forget that trim too.
func TestFailedTrimBesideArchive(t *testing.T) {
	withShared(t, localTrip, func(s *sharing) {
		s.world().withStore(func(store *objectStore) { *store = objectStore{shared: bucket{}, outages: make(map[*host]int)} })
		if err := s.nodes[0].process.archive.Set(s.Context(), state.Location{URL: "store0"}, archive.Departure{}); err != nil {
			s.Fatal(err)
		}
		keepKeyOfFailedTrim(s)
	}, func(w *weights) {
		w.archive = &archiveWeights{scale: archiver.Scale{Tick: 200 * time.Millisecond, ObjectBytes: 400, FrameBytes: 200}, cacheBytes: 4 << 10}
	})
}

func keepKeyOfFailedTrim(s *sharing) {
	s.trimOnlyOn(2, 2)
	n1 := s.nodes[0].engine
	mend := s.world().cutLinks(func(from, to *host) bool { return from.index == 1 && to.index == 0 })
	_, err := n1.ReadPoint(s.Context(), s.desc.ID, s.desc.Config)
	if known, _ := n1.Known(s.desc.ID); known.First != 2 {
		s.Fatalf("n1 has not heard of the trim: %+v, %v", known, err)
	}
	mend()
	defer lose(s.world().hosts[2])()
	s.world().net.mute()
	if r := s.must(s.append(0, s.next(0))); r.Versions[0] != 2 {
		s.Errorf("the key gets version %d again", r.Versions[0])
	}
	s.elapse(time.Second) // the sequencer may have moved, and n1 hears of the commit
	if end, err := n1.Ends.Find(s.Context(), engine.Fresh, engine.Target{Stream: s.desc.ID, Config: s.desc.Config}); end.First != 1 {
		s.Errorf("a read on n1 finds %+v, %v", end, err)
	}
}

// A sequencer on a full disk looks a key up on another member, which may be the only one with a trim.
func TestSequencerLooksUpKeyOfFailedTrim(t *testing.T) {
	for trimmed := 1; trimmed <= 2; trimmed++ {
		withShared(t, localTrip, func(s *sharing) {
			s.world().hosts[0].room.Store(uint32(node.RoomLow))
			s.elapse(noticeRoom)
			last := s.must(s.append(0, s.next(1))).First
			for key := range 20 { // the cache forgets key 1
				s.must(s.append(0, s.next(2+key%3)))
			}
			s.trimOnlyOn(trimmed, last+1)
			if r := s.append(0, s.next(1)); r.Err == nil && r.Versions[0] != 2 {
				s.Errorf("after a trim on n%d, the key gets version %d again", trimmed+1, r.Versions[0])
			}
		}, func(w *weights) { w.limits.CacheBytes = 1 })
	}
}
