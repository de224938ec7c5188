package catalog

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// A node that continues from the catalog of another must delete dropped streams, but no copy of a stream that a recovery has
// lost: also if the node has known of that recovery for long.
func TestDroppedSince(t *testing.T) {
	const listed, lost, since = 20, 21, unseen + 30
	recoveredOn := func(survivor replication.NodeID, streams ...replication.StreamID) *Snapshot { // 0: on none
		f := newFold([]Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}})
		f.recoverCluster(&clusterRecovered{Survivor: survivor, System: unseen})
		f.now.version = 100
		for _, id := range streams {
			f.put(&Desc{ID: id})
		}
		return &f.now
	}
	hosted := []replication.StreamID{replication.SystemStream, lost, since}
	if got := recoveredOn(1).droppedSince(recoveredOn(0, listed), hosted); !slices.Equal(got, []replication.StreamID{since}) {
		t.Errorf("a node that has missed the recovery deletes %v", got)
	}
	if got := recoveredOn(1).droppedSince(recoveredOn(1, listed), hosted); !slices.Equal(got, []replication.StreamID{since, listed}) {
		t.Errorf("a node that knows of the recovery deletes %v", got)
	}
	if got := recoveredOn(1).droppedSince(recoveredOn(2, listed, since), hosted); len(got) > 0 {
		t.Errorf("a node that has followed another recovery deletes %v", got)
	}
}

// Stream ids grow with the catalog's version, so those that a recovery has lost may be far above unseen.
func TestLostInLongCatalog(t *testing.T) {
	const version = 3 * unseen
	f := newFold([]Node{{ID: 1, Name: "n1"}})
	f.now.version = version
	before := f.snapshot()
	lost := f.newID(&replication.Entry{ID: version + 5})
	f.now.version++
	if out := f.recoverCluster(&clusterRecovered{Survivor: 1, System: unseen, Gathers: true}); out.err != nil {
		t.Fatal(out.err)
	}
	since := f.newID(&replication.Entry{ID: version + 2})
	f.now.version += 10
	saved, err := decodeFold(f.encode())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Snapshot{&f.now, &saved.now} {
		if !s.mayHaveLost(lost) {
			t.Errorf("stream %d would get no name", lost)
		}
		if got := s.droppedSince(before, []replication.StreamID{lost, since}); !slices.Equal(got, []replication.StreamID{since}) {
			t.Errorf("a node deletes %v, not only %d", got, since)
		}
	}
}
