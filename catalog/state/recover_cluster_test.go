package state

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// A node that continues from the catalog of another must delete dropped streams, but no copy of a stream that a recovery has
// lost: also if the node has known of that recovery for long.
func TestDroppedSince(t *testing.T) {
	const listed, lost, since = 20, 21, RecoveryGap + 30
	recoveredOn := func(survivor replication.NodeID, streams ...replication.StreamID) *Snapshot { // 0: on none
		f := NewFold([]Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}})
		f.recoverCluster(&ClusterRecovered{Survivor: survivor, System: RecoveryGap})
		f.now.version = 100
		for _, id := range streams {
			f.put(&Desc{ID: id})
		}
		return &f.now
	}
	hosted := []replication.StreamID{replication.SystemStream, lost, since}
	if got := recoveredOn(1).DroppedSince(recoveredOn(0, listed), hosted); !slices.Equal(got, []replication.StreamID{since}) {
		t.Errorf("a node that has missed the recovery deletes %v", got)
	}
	if got := recoveredOn(1).DroppedSince(recoveredOn(1, listed), hosted); !slices.Equal(got, []replication.StreamID{since, listed}) {
		t.Errorf("a node that knows of the recovery deletes %v", got)
	}
	if got := recoveredOn(1).DroppedSince(recoveredOn(2, listed, since), hosted); len(got) > 0 {
		t.Errorf("a node that has followed another recovery deletes %v", got)
	}
}

// Stream ids grow with the catalog's version, so those that a recovery has lost may be far above unseen.
func TestLostInLongCatalog(t *testing.T) {
	const version = 3 * RecoveryGap
	f := NewFold([]Node{{ID: 1, Name: "n1"}})
	f.now.version = version
	before := f.Snapshot()
	lost := f.now.lastID() + 5
	f.now.version++
	if out := f.recoverCluster(&ClusterRecovered{Survivor: 1, System: RecoveryGap, ComparesCopies: true}); out.Err != nil {
		t.Fatal(out.Err)
	}
	f.searched(&NodeSearched{Node: 1, Unseen: RecoveryGap})
	since := f.now.lastID() + 1
	f.now.version += 10
	saved, err := decodeFold(f.Encode())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Snapshot{&f.now, &saved.now} {
		if !s.MayHaveLost(lost) {
			t.Errorf("stream %d would get no name", lost)
		}
		if got := s.DroppedSince(before, []replication.StreamID{lost, since}); !slices.Equal(got, []replication.StreamID{since}) {
			t.Errorf("a node deletes %v, not only %d", got, since)
		}
	}
}

// A change that is lost may have moved a stream, so its recovery waits also for nodes that are not known as its members.
func TestRecoveryAwaitsAllRemainingNodes(t *testing.T) {
	f := NewFold([]Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}})
	f.put(&Desc{ID: 20, Name: "s", Config: replication.Configuration{Number: 1, Members: []replication.NodeID{1, 2}}})
	if out := f.recoverCluster(&ClusterRecovered{Survivor: 1, System: RecoveryGap, Lost: []replication.NodeID{2}, ComparesCopies: true}); out.Err != nil {
		t.Fatal(out.Err)
	}
	d, _ := f.now.byID.Get(20)
	if got, want := f.now.Awaited(*d), []replication.NodeID{1, 3}; !slices.Equal(got, want) {
		t.Errorf("the stream waits for the nodes %v, not %v", got, want)
	}
}
