package store_test

import (
	"testing"

	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// A start on a full disk must find room for its replay, however far the checkpoints had fallen behind.
func TestReplayFitsBallast(t *testing.T) {
	const streams = 250
	s := openSmall(t, 0)
	s.CheckSpace() // makes the ballast
	s.StopBackgroundCheckpoints()
	for id := replication.StreamID(1); id <= streams; id++ {
		s.apply(replication.Write{Stream: id, State: &replication.State{First: 1}, Entries: firstPack()})
	}
	closeStore(t, s.Store) // without a checkpoint
	s.disk.Take(s.disk.Free())
	if err := s.open(); err != nil {
		t.Fatal(err)
	}
	defer closeStore(t, s.Store)
	if l, ok, err := s.Load(streams); err != nil || !ok || l.Tail.ID != 30 {
		t.Errorf("the end of the last log is %v, %v", l.Tail, err)
	}
}

func firstPack() []replication.Entry { return (&storetest.Log{Term: 1}).Noise(30, 1000) }

// When other programs fill the disk while many entries are only in the journal, the next checkpoint must find room.
func TestCheckpointFitsBallast_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, free := range map[string]int64{"nothing is left": 0, "a part of the reserve is left": 3 << 20} {
		t.Run(name, func(t *testing.T) {
			s := openSmall(t, quotaTotal/8)
			defer closeStore(t, s.Store)
			s.CheckSpace() // makes the ballast
			s.StopBackgroundCheckpoints()
			for id := replication.StreamID(1); id <= 200; id++ {
				s.apply(replication.Write{Stream: id, Truncate: true}) // so that the entries go to an open pack
				s.apply(replication.Write{Stream: id, Entries: firstPack()})
			}
			s.disk.Take(s.disk.Free() - free)
			if space := s.CheckSpace(); space.Room == node.RoomEnough {
				t.Errorf("%+v", space)
			}
			s.trim(2)
		})
	}
}

// Space must account for all that a write takes later, and must not pass a deleted ballast off as free.
func TestSpaceCountsFlushAndBallast(t *testing.T) {
	s := openSmall(t, 0)
	defer closeStore(t, s.Store)
	if space := s.CheckSpace(); space.Lent != space.Reserve*3/8 || space.Journal != 0 {
		t.Errorf("before there is a ballast: %+v", space)
	}
	s.StopBackgroundCheckpoints()
	const large, slack = 3 << 20, 512 << 10
	for range 4 {
		before := s.CheckSpace()
		s.apply(replication.Write{Stream: 1, Entries: s.log.Noise(1, large)})
		if space := s.CheckSpace(); space.Owed < large || space.Lent != 0 {
			t.Errorf("before the checkpoint: %+v", space)
		}
		if err := s.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		taken, counted := int64(before.Free)-s.disk.Free(), int64(2*large-min(large, before.Journal))
		if taken > counted+slack {
			t.Errorf("a write took %d bytes after %+v", taken, before)
		}
	}
	if space := s.CheckSpace(); space.Journal < large || space.Owed != 0 {
		t.Errorf("at the end: %+v", space)
	}
}
