package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

func (f *fixture) pin(node int) *engine.Pin {
	f.t.Helper()
	pin, err := f.Nodes[node].Engine.Pins.Take(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config})
	if err != nil {
		f.t.Fatal(err)
	}
	return pin
}

// trimEverywhere returns once all replicas have carried out a trim.
func (f *fixture) trimEverywhere(first replication.EntryID) {
	f.t.Helper()
	if _, err := f.Nodes[0].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: first}); err != nil {
		f.t.Fatal(err)
	}
	time.Sleep(time.Second)
}

// A trim disturbs no pinned read, on a member or elsewhere, and hides its entries from all other reads at once.
func TestPinOutlastsTrim(t *testing.T) {
	for _, node := range []int{1, 3} {
		t.Run(fmt.Sprint(node), func(t *testing.T) { enginetest.Run(t, func(t *testing.T) { testPinOutlastsTrim(t, node) }) })
	}
}

func testPinOutlastsTrim(t *testing.T, node int) {
	f := newFixture(t, 4, 0, 1, 2)
	c := f.claim(0, engine.Wait, long)
	f.mustAppend(c, 100)
	pin := f.pin(node)
	f.mustAppend(c, 10)
	for _, first := range []replication.EntryID{40, 105} {
		f.trimEverywhere(first)
		if first == 40 {
			time.Sleep(11 * time.Second) // a member that knows of no reader would have erased the entries
		}
		f.read(node, engine.ReadRequest{Pin: pin}, 1, 100)
		f.read(node, engine.ReadRequest{Pin: pin, Descending: true}, 1, 100)
		f.read(node, engine.ReadRequest{}, first, 110)
		_, err := f.tryRead(node, engine.ReadRequest{From: 1}, 1, 110)
		wantKind(t, err, engine.KindTrimmed)
	}
}

// A restart erases hidden entries. The reader turns to the other members, and fails when none is left.
func TestPinAfterErasure(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		f.mustAppend(f.claim(0, engine.Wait, long), 100)
		pin := f.pin(3)
		f.trimEverywhere(40)
		for _, n := range f.Nodes[:3] {
			for range 5 { // the members are asked in a random order
				f.read(3, engine.ReadRequest{Pin: pin}, 1, 100)
			}
			n.Stop()
			n.Start()
			time.Sleep(time.Second)
		}
		for _, descending := range []bool{false, true} {
			_, err := f.tryRead(3, engine.ReadRequest{Pin: pin, Descending: descending}, 1, 100)
			wantKind(t, err, engine.KindTrimmed)
		}
	})
}
