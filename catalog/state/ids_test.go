package state

import (
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/replication"
)

// However far the ids have come, OIDs must stay in range and apart, and those of 0.8 must stay as they are.
func TestOIDsWrapAround(t *testing.T) {
	l := newestLog(t)
	first := l.add(created("first")).Desc.ID
	restoring := l.add(&StreamRestored{Step: RestoreBegun, Node: 12, Stream: *created("restoring")}).Desc.ID
	slots := []uint32{oidSlot(first), oidSlot(restoring)}
	for i, next := range []replication.StreamID{first + oidSlots, OIDPeriod - 1, first + OIDPeriod, 1 << 32, first + 99*OIDPeriod} {
		l.add(&IDsSkipped{UpTo: next - 1})
		id := l.add(created(strings.Repeat("s", i+1))).Desc.ID
		if oid := OID(id); id < next || oid >= 1<<29 || slices.Contains(slots, oidSlot(id)) || (id < OIDPeriod && oid != 16384+uint32(id)) {
			t.Errorf("from id %d on, the stream gets id %d and OID %d", next, id, oid)
		}
		slots = append(slots, oidSlot(id))
	}
	l.add(&StreamDropped{ID: first})
	loaded, err := decodeFold(l.fold.Encode())
	if err != nil || loaded.now.lastID() != l.fold.now.lastID() {
		t.Fatalf("the saved catalog has other ids: %v", err)
	}
	for _, s := range []*Snapshot{l.fold.Snapshot(), loaded.Snapshot()} {
		for d := range s.Streams() {
			if found, _ := s.StreamByOID(OID(d.ID)); found.ID != d.ID {
				t.Errorf("the OID of stream %d finds stream %d", d.ID, found.ID)
			}
		}
		if s.isSlotTaken(oidSlot(first)) || s.MayHaveLost(first) {
			t.Error("the dropped stream is not forgotten")
		}
	}
}

// Nodes of 0.8 skip no id, so no other node may while they apply the same log.
func TestOlderClusterSkipsNoID(t *testing.T) {
	l := newLog(t)
	l.fold.now.cluster = Version11
	first := l.add(created("first")).Desc.ID
	l.fold.now.version += oidSlots - 1
	second := l.add(created("second")).Desc.ID
	if d, _ := l.fold.now.StreamByOID(OID(second)); second != first+oidSlots || d.ID != second {
		t.Errorf("stream %d follows %d, and its OID finds %d", second, first, d.ID)
	}
}

// The recovered catalog's own changes use up ids just beyond the gap. A replica with such an id must await the search.
func TestReplicaBeyondGapIsKept(t *testing.T) {
	l := newestLog(t)
	old := l.fold.Snapshot()
	l.fold.recoverCluster(&ClusterRecovered{Survivor: 11, System: RecoveryGap, ComparesCopies: true})
	l.add(&NodeSearched{Node: 11, Unseen: RecoveryGap})
	if dropped := l.fold.now.DroppedSince(old, []replication.StreamID{l.fold.now.lastID()}); dropped != nil {
		t.Errorf("%v count as dropped", dropped)
	}
}

// The index of counters' names must follow renames and drops, and leave earlier snapshots alone.
func TestWithSequence(t *testing.T) {
	l, long := newestLog(t), strings.Repeat("x", 56)
	create := func(name string) replication.StreamID {
		c := created(name)
		c.Schema, c.Shared = exampleTable(), true
		return l.add(c).Desc.ID
	}
	want := func(s *Snapshot, table string, ids ...replication.StreamID) {
		t.Helper()
		if got := s.WithSequence(table + "_id_seq"); !slices.EqualFunc(got, ids, func(d Desc, id replication.StreamID) bool { return d.ID == id }) {
			t.Errorf("%s has %v, want %v", table, got, ids)
		}
	}
	a, b := create("a"), create(long+"b")
	l.add(&StreamAltered{ID: a, Name: long + "a"})
	renamed := l.fold.Snapshot()
	l.add(&StreamDropped{ID: a})
	want(renamed, "a")
	want(renamed, long, a, b)
	want(l.fold.Snapshot(), long, b)
}
