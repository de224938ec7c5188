package mover_test

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// Appends must not wait for new members that are lost, also when a term has served with them already.
func TestNewMembersDie(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 6)
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Agree()
		old := d.Config.Members
		f.Kill(5) // so that the copies are never complete
		if d, err = f.Catalogs[0].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: []string{"n4", "n5", "n6"}}}); err != nil {
			t.Fatal(err)
		}
		f.Await("a term with the new members", func() bool { return d.Config.Served(f.Nodes[0].Engine.Reports(f.Ctx, d.ID, d.Config)) })
		f.Kill(4)
		for d.Config.Old != nil || !slices.Equal(d.Config.Members, old) {
			changed := f.Catalogs[0].Watch()
			if d, _ = f.Catalogs[0].Snapshot().Stream("s"); d.Config.Old == nil {
				continue
			}
			select {
			case <-changed:
			case <-f.Ctx.Done():
				t.Fatalf("the change is not taken back: %v", d.Config)
			}
		}
	})
}

// A replica that has missed a release must not delay a move until the lease would have expired.
func TestMoveAfterMissedRelease(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 4)
		d := f.Place([]string{"n1", "n2", "n3"}, "a")
		writer, behind := f.Nodes[0].Engine, f.Nodes[2].Peer.ID
		claim, err := writer.Claim(f.Ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		f.Await("a lease of n3", func() bool { return writer.Reports(f.Ctx, d.ID, d.Config)[behind].Status.Remaining > time.Minute })
		f.Lose(func(e replication.Envelope) bool {
			return e.Stream == d.ID && e.To == behind && e.Config == d.Config.Number
		})
		if err := claim.Release(f.Ctx); err != nil {
			t.Fatal(err)
		}
		f.Move("s", "n1", "n3", "n4")
	})
}
