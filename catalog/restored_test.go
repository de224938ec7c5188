package catalog_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// refill begins to restore a stream on node i, and writes n entries.
func (f *fixture) refill(i int, name string, n int) *catalog.Restore {
	f.t.Helper()
	r, err := f.catalogs[i].BeginRestore(f.ctx, state.CreateRequest{Name: name}, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	in, err := f.Nodes[i].Engine.Import(r.ID, replication.Entry{})
	if err != nil {
		f.t.Fatal(err)
	}
	var chain replication.Chain
	for id := range n {
		e := replication.Entry{ID: replication.EntryID(id + 1), Term: 5, AppendedAt: 1, GroupEnd: true, Data: fmt.Append(nil, id)}
		e.Seal(chain)
		chain = e.Chain
		if err := in.Add(f.ctx, e); err != nil {
			f.t.Fatal(err)
		}
	}
	if err := in.Finish(f.ctx, 0); err != nil {
		f.t.Fatal(err)
	}
	return r
}

// wantGone waits until a node has deleted its replica of a stream.
func (f *fixture) wantGone(i int, id replication.StreamID) {
	f.t.Helper()
	for tick := time.NewTicker(time.Millisecond); f.Nodes[i].Engine.Hosts(id); {
		select {
		case <-tick.C:
		case <-f.ctx.Done():
			f.t.Fatalf("n%d still has stream %d", i+1, id)
		}
	}
}

// A restored stream must be usable on every node at once, and must get its copies. Before that nobody
// must see it.
func TestRestore(t *testing.T) {
	f := newFixture(t, 3)
	f.create(0, "taken")
	_, err := f.catalogs[1].BeginRestore(f.ctx, state.CreateRequest{Name: "taken"}, nil)
	wantKind(t, err, engine.KindExists)

	r := f.refill(1, "s", 1000)
	if s := f.agree(); s.Len() != 1 {
		t.Fatalf("there are %d streams before the end of the restore", s.Len())
	}
	d, err := r.Finish(f.ctx)
	if err != nil {
		t.Fatal(err)
	}
	r.Abandon() // it comes too late to have an effect
	claim, err := f.Nodes[2].Engine.Claim(f.ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	if claim.Tail() != 1000 || claim.Term() <= 5 {
		t.Fatalf("claimed term %d after entry %d", claim.Term(), claim.Tail())
	}
	for copies := 0; copies < 3; {
		s, err := f.catalogs[0].Refresh(f.ctx)
		if err != nil {
			t.Fatalf("%d copies with %v: %v", copies, d.Config, err)
		}
		d, _ = s.Stream("s")
		copies = 0
		for _, r := range f.Nodes[0].Engine.Reports(f.ctx, d.ID, d.Config) {
			if d.Config.Old == nil && r.Status.Flush == 1000 && r.Status.Missing == 0 {
				copies++
			}
		}
	}
}

// A restored stream whose first change of members is taken back must not stay on one disk, nor take appends there.
func TestRestoreTakenBack(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	f.agree()
	r := f.refill(0, "s", 10)
	for i := 1; i < 3; i++ { // the replicas of the catalog go on, but these nodes make none of the stream
		f.close(i)
	}
	if _, err := r.Finish(f.ctx); err != nil {
		t.Fatal(err)
	}
	d, err := f.catalogs[0].CancelMove(f.ctx, "s", nil)
	if err != nil {
		t.Fatal(err)
	}
	if factor := f.catalogs[0].Snapshot().Factor(d); len(d.Config.Members) != 1 || factor != 3 {
		t.Fatalf("the replication factor is %d with %v", factor, d.Config)
	}
	claim := func() error {
		_, _, err := f.catalogs[0].Claim(f.ctx, "s", engine.NoWait,
			func(ctx context.Context, d state.Desc, elected func()) (*engine.Claim, error) {
				req := engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Minute, Elected: elected}
				return f.Nodes[0].Engine.Claim(ctx, req)
			})
		return err
	}
	f.close(0) // the saved catalog must know it too
	f.open(0)
	wantKind(t, claim(), engine.KindNoQuorum)
	f.open(1)
	f.open(2)
	f.await("three members", func() bool {
		d, _ = f.catalogs[0].Snapshot().Stream("s")
		return d.Config.Old == nil && len(d.Config.Members) == 3
	})
	if err := claim(); err != nil {
		t.Fatal(err)
	}
}

// What a restore leaves when it fails, or when its node crashes, must disappear. Its name must be free.
func TestRestoreLeavesNothing(t *testing.T) {
	f := newFixture(t, 3)
	f.agree()
	r := f.refill(0, "s", 10)
	r.Abandon()
	f.wantGone(0, r.ID)
	_, err := r.Finish(f.ctx)
	wantKind(t, err, engine.KindNoStream)

	r = f.refill(0, "s", 10)
	f.kill(0)
	f.start(0)
	f.wantGone(0, r.ID)

	r = f.refill(0, "s", 10)
	f.create(1, "s") // in the meantime
	_, err = r.Finish(f.ctx)
	wantKind(t, err, engine.KindExists)
	r.Abandon()
	f.wantGone(0, r.ID)
	if s := f.agree(); s.Len() != 1 {
		t.Fatalf("there are %d streams", s.Len())
	}
}
