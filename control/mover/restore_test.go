package mover_test

import (
	"context"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// A restored stream must be usable on every node at once, and must get its copies. Before that nobody
// must see it.
func TestRestore(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 3)
		f.Create(0, "taken")
		_, err := f.Catalogs[1].Statements.BeginRestore(f.Ctx, state.CreateRequest{Name: "taken"}, nil)
		catalogtest.WantKind(t, err, engine.KindExists)

		r := f.BeginRestore(1, "s", 1000)
		if s := f.Agree(); s.Len() != 1 {
			t.Fatalf("there are %d streams before the end of the restore", s.Len())
		}
		d, err := r.Finish(f.Ctx)
		if err != nil {
			t.Fatal(err)
		}
		r.Abandon() // it comes too late to have an effect
		claim, err := f.Nodes[2].Engine.Claim(f.Ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		if claim.Tail() != 1000 || claim.Term() <= 5 {
			t.Fatalf("claimed term %d after entry %d", claim.Term(), claim.Tail())
		}
		for copies := 0; copies < 3; {
			s, err := f.Catalogs[0].Refresh(f.Ctx)
			if err != nil {
				t.Fatalf("%d copies with %v: %v", copies, d.Config, err)
			}
			<-time.After(time.Millisecond)
			d, _ = s.Stream("s")
			copies = 0
			for _, r := range f.Nodes[0].Engine.Reports(f.Ctx, d.ID, d.Config) {
				if d.Config.Old == nil && r.Status.Flush == 1000 && r.Status.Missing == 0 {
					copies++
				}
			}
		}
	})
}

// A restored stream whose first change of members is taken back must not stay on one disk, nor take appends there.
func TestRestoreTakenBack(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 3)
		f.Agree()
		r := f.BeginRestore(0, "s", 10)
		for i := 1; i < 3; i++ { // the replicas of the catalog go on, but these nodes make none of the stream
			f.Close(i)
		}
		if _, err := r.Finish(f.Ctx); err != nil {
			t.Fatal(err)
		}
		d, err := f.Catalogs[0].Statements.CancelMove(f.Ctx, state.Ref{Name: "s"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if factor := f.Catalogs[0].Snapshot().Factor(d); len(d.Config.Members) != 1 || factor != 3 {
			t.Fatalf("the replication factor is %d with %v", factor, d.Config)
		}
		claim := func() error {
			_, _, err := f.Catalogs[0].Statements.Claim(f.Ctx, state.Ref{Name: "s"}, engine.NoWait,
				func(ctx context.Context, d state.Desc, elected func()) (*engine.Claim, error) {
					req := engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Minute, Elected: elected}
					return f.Nodes[0].Engine.Claim(ctx, req)
				})
			return err
		}
		f.Close(0) // the saved catalog must know it too
		f.Open(0)
		catalogtest.WantKind(t, claim(), engine.KindNoQuorum)
		f.Open(1)
		f.Open(2)
		f.Await("three members", func() bool {
			d, _ = f.Catalogs[0].Snapshot().Stream("s")
			return d.Config.Old == nil && len(d.Config.Members) == 3
		})
		if err := claim(); err != nil {
			t.Fatal(err)
		}
	})
}
