package recovery_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// The tests here recover a catalog that has missed changes. None of them may cost an entry of a remaining node.

// The catalog knows that a restore has begun, but not that it has ended. Its node must not abandon the stream.
func TestRecoverMissedEndOfRestore(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.PlaceOnJoined()
		restore, err := f.Catalogs[3].Statements.BeginRestore(f.Ctx, state.CreateRequest{Name: "restored", Members: []string{"n4"}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		f.AwaitCatalogCopied()
		f.Kill(0)
		d, err := restore.Finish(f.Ctx)
		if err != nil {
			t.Fatal(err)
		}
		f.Append(3, d, "appended")
		for i := 1; i < 4; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.Start(3)
		f.WantEntries(0, f.AwaitComplete(0, fmt.Sprint("lost_and_found_", d.ID), 1), "appended")
	})
}

// A stream that only elects leaders has no entries. If it did not reappear, its successor would issue its terms again.
func TestRecoverMissedEmptyStream(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.PlaceOnJoined()
		f.Kill(0)
		d, _, err := f.Catalogs[3].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "leader", Members: []string{"n4"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Append(3, d) // claims it
		for i := 1; i < 4; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.Start(3)
		if found := f.AwaitComplete(0, fmt.Sprint("lost_and_found_", d.ID), 1); found.Config.Recovered == 0 {
			t.Errorf("the terms of %v are not raised", found.Config)
		}
	})
}

// A remaining node was not stopped, and knows more changes than the recovered catalog. It has not set its replicas aside, so
// its answer must not count as "no copy".
func TestRecoverBesideRunningNode(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.PlaceOnJoined()
		f.Refused = make(chan error, 1)
		f.Kill(0)
		for i := range 10 {
			f.Create(3, fmt.Sprint("undone", i))
		}
		f.Kill(1)
		f.Kill(2)
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		select {
		case err := <-f.Refused:
			if !strings.Contains(err.Error(), "start this node again") {
				t.Fatal(err)
			}
		case <-f.Ctx.Done():
			t.Fatal("n4 goes on with its old catalog")
		}
		f.Kill(3)
		f.Start(3)
		f.WantEntries(0, f.AwaitComplete(0, "s", 1), "kept")
	})
}

// recoverAfterFailed recovers the cluster from n1, after a change has reached only the log of n1, and failed.
func recoverAfterFailed(f *catalogtest.Cluster, change state.Change) {
	f.T.Helper()
	f.CrashDuring(change)
	f.RecoverOn(0, 1, 2)
	f.Nodes[0].Stop() // its replica has changed on the disk
	f.Start(0)
	f.Start(3)
}

// The recovery must not carry out a DROP that has failed.
func TestRecoverFailedDrop(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		d := f.PlaceOnJoined()
		recoverAfterFailed(f, &state.StreamDropped{ID: d.ID})
		if _, ok := f.Agree().Stream("s"); !ok {
			t.Fatal("the recovery has dropped the stream")
		}
		f.WantEntries(0, f.AwaitComplete(0, "s", 1), "kept")
	})
}

// Nor may it carry out a CREATE that has failed: its id may belong to a later stream, whose entries would get its name.
func TestRecoverFailedCreate(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		d := f.PlaceOnJoined()
		d.Name = "failed"
		recoverAfterFailed(f, &state.StreamCreated{Name: d.Name, Members: d.Config.Members, Options: state.Options{Lease: state.LeaseDefault}})
		if _, ok := f.Agree().Stream("failed"); ok {
			t.Fatal("the recovery has created the stream")
		}
	})
}

// The recovered catalog knows no stream, so none waits for n4. But n4 has one, and must not seem needless.
func TestRecoverWithoutStreamsWaits(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.Join(3, 0)
		f.AwaitCatalogCopied()
		f.Close(0)
		f.Kill(0)
		d, _, err := f.Catalogs[3].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n4"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Append(3, d, "kept")
		for i := 1; i < 4; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		<-f.Catalogs[0].CaughtUp()
		brief, cancel := context.WithTimeout(f.Ctx, 200*time.Millisecond)
		defer cancel()
		if _, _, err := f.Catalogs[0].Statements.CreateStream(brief, state.CreateRequest{Name: "new"}); err == nil {
			t.Fatal("a stream was created before n4 has heard of the recovery")
		}
		_, err = f.Catalogs[0].Statements.ChangeNode(f.Ctx, "n4", state.NodeDropped, false)
		catalogtest.WantKind(t, err, engine.KindNodeInUse)
		f.Start(3)
		f.WantEntries(0, f.AwaitComplete(0, fmt.Sprint("lost_and_found_", d.ID), 1), "kept")
		f.Create(0, "new")
	})
}

// While a remaining node has not heard of a recovery, a second one on that node would give out the ids of new streams again.
// And a stream that seems lost may have moved there.
func TestRecoverWaitsBeforeCreateAndDrop(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.PlaceOnJoined()
		for i := range 4 {
			f.Kill(i)
		}
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		c, req := f.Catalogs[0], state.CreateRequest{Name: "new"}
		var errs [3]error
		var statements sync.WaitGroup
		statements.Go(func() { _, _, errs[0] = c.Statements.CreateStream(f.Ctx, req) })
		statements.Go(func() { _, errs[1] = c.Statements.BeginRestore(f.Ctx, req, nil) })
		statements.Go(func() { _, errs[2] = c.Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}}) })
		statements.Wait()
		for _, err := range errs {
			catalogtest.WantKind(t, err, engine.KindNoQuorum)
		}
		f.Start(3)
		f.AwaitComplete(0, "s", 1)
		f.Create(0, "new")
	})
}

// The catalog has missed a RESTART, a shared stream and its consumer. No reader may go on unasked, and what n4 knows of
// the stream must come back with it.
func TestRecoverMissedConsumers(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		s := f.PlaceOnJoined()
		create := func(req state.CreateRequest) state.Desc {
			t.Helper()
			req.Members = []string{"n4"}
			d, _, err := f.Catalogs[3].Statements.CreateStream(f.Ctx, req)
			if err != nil {
				t.Fatal(err)
			}
			f.Append(3, d)
			return d
		}
		create(state.CreateRequest{Name: "old", Consumer: &state.Consumer{Stream: s.ID}})
		f.AwaitCatalogCopied()
		f.Kill(0)
		schema := &state.Schema{Columns: []state.Column{{Name: "version"}, {Name: "k"}}, Version: 1, Key: 2}
		shared := create(state.CreateRequest{Name: "shared", Shared: true, Schema: schema})
		create(state.CreateRequest{Name: "new", Consumer: &state.Consumer{Stream: shared.ID, Hold: true}})
		f.Close(3) // it saves its catalog
		for i := 1; i < 4; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.Start(3)
		if found := f.AwaitComplete(0, fmt.Sprint("lost_and_found_", shared.ID), 1); !found.Shared || !found.Schema.Equal(schema) {
			t.Errorf("found as %+v", found)
		}
		c := f.Catalogs[0]
		f.Await("the new consumer", func() bool { _, ok := c.Snapshot().Consumer("new"); return ok })
		if d, _ := c.Snapshot().Consumer("new"); d.Consumer.Stream != shared.ID || !d.Consumer.Hold || !d.Consumer.Unconfirmed {
			t.Errorf("found as %+v", d.Consumer)
		}
		old, _ := c.Snapshot().Consumer("old")
		if !old.Consumer.Unconfirmed {
			t.Error("the old consumer goes on, although it may have been restarted")
		}
		at := state.Position{Recovered: f.AwaitComplete(0, "s", 1).Config.Recovered}
		if old, err := c.Statements.StartConsumer(f.Ctx, old, s.ID, at); err != nil || old.Consumer.Unconfirmed {
			t.Errorf("after a restart: %+v, %v", old.Consumer, err)
		}
	})
}
