package node_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// memoryWithLog returns a storage with three committed entries, each of which a move writes as a batch of its own.
func memoryWithLog() *memory {
	log := &stored{commit: 3, state: replication.State{
		Config:   replication.Configuration{Number: 1, Members: []replication.NodeID{1, 2}},
		Promised: 1, Released: true, First: 1, History: replication.History{{Term: 1, Start: 1}},
	}}
	for e := (replication.Entry{ID: 1, Term: 1, GroupEnd: true}); e.ID <= 3; e.ID++ {
		e.Data = make([]byte, 1<<20)
		e.Seal(e.Chain)
		log.entries = append(log.entries, e)
	}
	m := newMemory()
	m.streams[stream] = log
	return m
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// onlyCopyIsMoved fails unless the storage holds nothing but a moved copy with these entries.
func onlyCopyIsMoved(t *testing.T, n *node.Node, m *memory, entries []replication.Entry) {
	t.Helper()
	copies := n.Aside(stream)
	keys, _ := m.Streams()
	if len(keys) != 1 || len(copies) != 1 || keys[0] == stream || keys[0] != copies[0].Key {
		t.Fatalf("the storage has the keys %x, and %d copies are listed", keys, len(copies))
	}
	if !reflect.DeepEqual(m.entries(keys[0], 3), entries) {
		t.Error("the moved copy has other entries")
	}
}

// A survivor keeps its entries, and continues after the archive. If a second recovery makes that new log void before
// it has promised a term, its move must not take the kept copy for an earlier attempt, and overwrite it.
func TestMoveBesideKeptCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memoryWithLog()
		n := openOn(t, m)
		succeed(t, n.Freeze(stream))
		frozen, _ := n.InPlace(stream)
		recovered := replication.Configuration{Number: 2, Recovered: 2, Members: []replication.NodeID{1}}
		archived := node.Mark{Position: replication.Position{ID: 9, Chain: 9}, Term: 1}
		succeed(t, n.Keep(frozen, 0), n.RaiseTo(stream, recovered, archived), n.Host(stream, recovered))
		succeed(t, n.SetVoid(stream, 3), n.MoveVoid(stream, 0), n.Close())

		copies := openOn(t, m).Aside(stream)
		i := slices.IndexFunc(copies, node.Copy.IsKept)
		if i < 0 || copies[i].Damage != nil || copies[i].Log.State.First != 1 || copies[i].Log.End().ID != 3 {
			t.Errorf("no copy keeps the entries 1 to 3: %+v", copies)
		}
	})
}

// A survivor that continues after the archive does not know who has written the entries that it skips.
func TestRaiseForgetsReigns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memoryWithLog()
		m.streams[stream].state.Reigns = "old"
		n := openOn(t, m)
		recovered := replication.Configuration{Number: 2, Recovered: 2, Members: []replication.NodeID{1}}
		archived := node.Mark{Position: replication.Position{ID: 9, Chain: 9}, Term: 2}
		succeed(t, n.Freeze(stream), n.RaiseTo(stream, recovered, archived), n.Host(stream, recovered))
		if report, hosted := n.Reigns(stream); !hosted || report.List != "" {
			t.Errorf("hosted: %v; the list is %q", hosted, string(report.List))
		}
	})
}

// A move that cannot be completed must not begin: its part would leave no room for the appends of other streams.
func TestMoveNeedsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memoryWithLog()
		m.setSpace(node.RoomEnough)
		entries, room := m.entries(stream, 3), m.space.Free-m.space.Reserve
		n := openOn(t, m)
		succeed(t, n.SetVoid(stream, 2))
		before := len(m.appliedSoFar())
		if err := n.MoveVoid(stream, room+1); err == nil || len(m.appliedSoFar()) > before {
			t.Fatalf("a move without room has written %d batches: %v", len(m.appliedSoFar())-before, err)
		}
		succeed(t, n.MoveVoid(stream, room))
		onlyCopyIsMoved(t, n, m, entries)
	})
}

// A move that meets damage must leave only the original, and write nothing again until the entry can be read.
func TestMoveOfDamagedCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memoryWithLog()
		entries := m.entries(stream, 3)
		n := openOn(t, m)
		succeed(t, n.SetVoid(stream, 2))
		entries[1].Data[0]++
		err := n.MoveVoid(stream, 0)
		if keys, _ := m.Streams(); !errors.Is(err, node.ErrDamaged) || !slices.Equal(keys, []replication.StreamID{stream}) {
			t.Fatalf("the move leaves the keys %x: %v", keys, err)
		}
		before := len(m.appliedSoFar())
		if err := n.MoveVoid(stream, 0); !errors.Is(err, node.ErrDamaged) || len(m.appliedSoFar()) > before {
			t.Fatalf("the next attempt has written %d batches: %v", len(m.appliedSoFar())-before, err)
		}
		entries[1].Data[0]--
		succeed(t, n.MoveVoid(stream, 0))
		onlyCopyIsMoved(t, n, m, entries)
	})
}
