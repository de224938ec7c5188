package catalog_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// The tests here recover a catalog that has missed changes. None of them may cost an entry of a remaining node.

// beforeLoss returns a cluster with the catalog on n1, n2 and n3, and a stream s with one entry on n4.
func beforeLoss(t *testing.T) (*fixture, state.Desc) {
	f := foundedBy(t, 4, 3, 0)
	f.join(3, 0)
	d := f.placed([]string{"n4"}, "kept")
	f.catalogCopied()
	return f, d
}

func (f *fixture) catalogCopied() {
	s := f.agree()
	f.copied(replication.SystemStream, s.System(), s.Version())
}

// The catalog knows that a restore has begun, but not that it has ended. Its node must not abandon the stream.
func TestRecoverMissedEndOfRestore(t *testing.T) {
	t.Parallel()
	f, _ := beforeLoss(t)
	restore, err := f.catalogs[3].BeginRestore(f.ctx, state.CreateRequest{Name: "restored", Members: []string{"n4"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	f.catalogCopied()
	f.kill(0)
	d, err := restore.Finish(f.ctx)
	if err != nil {
		t.Fatal(err)
	}
	f.append(3, d, "appended")
	for i := 1; i < 4; i++ {
		f.kill(i)
	}
	f.recoverOn(0, 1, 2)
	f.open(0)
	f.start(3)
	f.wantEntries(0, f.settled(0, fmt.Sprint("lost_and_found_", d.ID), 1), "appended")
}

// A stream that only elects leaders has no entries. If it did not reappear, its successor would issue its terms again.
func TestRecoverMissedEmptyStream(t *testing.T) {
	t.Parallel()
	f, _ := beforeLoss(t)
	f.kill(0)
	d, _, err := f.catalogs[3].CreateStream(f.ctx, state.CreateRequest{Name: "leader", Members: []string{"n4"}})
	if err != nil {
		t.Fatal(err)
	}
	f.append(3, d) // claims it
	for i := 1; i < 4; i++ {
		f.kill(i)
	}
	f.recoverOn(0, 1, 2)
	f.open(0)
	f.start(3)
	if found := f.settled(0, fmt.Sprint("lost_and_found_", d.ID), 1); found.Config.Recovered == 0 {
		t.Errorf("the terms of %v are not raised", found.Config)
	}
}

// A remaining node was not stopped, and knows more changes than the recovered catalog. It has not set its replicas aside, so
// its answer must not count as "no copy".
func TestRecoverBesideRunningNode(t *testing.T) {
	t.Parallel()
	f, _ := beforeLoss(t)
	f.refused = make(chan error, 1)
	f.kill(0)
	for i := range 10 {
		f.create(3, fmt.Sprint("undone", i))
	}
	f.kill(1)
	f.kill(2)
	f.recoverOn(0, 1, 2)
	f.open(0)
	select {
	case err := <-f.refused:
		if !strings.Contains(err.Error(), "start this node again") {
			t.Fatal(err)
		}
	case <-f.ctx.Done():
		t.Fatal("n4 goes on with its old catalog")
	}
	f.kill(3)
	f.start(3)
	f.wantEntries(0, f.settled(0, "s", 1), "kept")
}

// crashDuring stops all nodes when a change has reached only the log of n1.
func (f *fixture) crashDuring(change []byte) {
	f.t.Helper()
	for i := range 4 {
		f.kill(i)
	}
	n1 := f.Nodes[0]
	n1.Start()
	log, _, err := n1.Store.Load(replication.SystemStream)
	if err != nil {
		f.t.Fatal(err)
	}
	failed := *log.Tail
	failed.ID, failed.Data = failed.ID+1, change
	failed.Seal(log.Tail.Chain)
	pending, err := n1.Store.Apply([]replication.Write{{Stream: replication.SystemStream, Seq: 1, Entries: []replication.Entry{failed}}}, true)
	if err == nil {
		err = pending.Wait()
	}
	if err != nil {
		f.t.Fatal(err)
	}
	n1.Stop()
}

// recoverAfterFailed recovers the cluster from n1, after a change has reached only the log of n1, and failed.
func (f *fixture) recoverAfterFailed(change []byte) {
	f.t.Helper()
	f.crashDuring(change)
	f.recoverOn(0, 1, 2)
	f.Nodes[0].Stop() // its replica has changed on the disk
	f.start(0)
	f.start(3)
}

// The recovery must not carry out a DROP that has failed.
func TestRecoverFailedDrop(t *testing.T) {
	t.Parallel()
	f, d := beforeLoss(t)
	f.recoverAfterFailed(catalog.DropChange(d))
	if _, ok := f.agree().Stream("s"); !ok {
		t.Fatal("the recovery has dropped the stream")
	}
	f.wantEntries(0, f.settled(0, "s", 1), "kept")
}

// Nor may it carry out a CREATE that has failed: its id may belong to a later stream, whose entries would get its name.
func TestRecoverFailedCreate(t *testing.T) {
	t.Parallel()
	f, d := beforeLoss(t)
	d.Name = "failed"
	f.recoverAfterFailed(catalog.CreateChange(d))
	if _, ok := f.agree().Stream("failed"); ok {
		t.Fatal("the recovery has created the stream")
	}
}

// The recovered catalog knows no stream, so none waits for n4. But n4 has one, and must not seem needless.
func TestRecoverWithoutStreamsWaits(t *testing.T) {
	t.Parallel()
	f := foundedBy(t, 4, 3, 0)
	f.join(3, 0)
	f.catalogCopied()
	f.close(0)
	f.kill(0)
	d, _, err := f.catalogs[3].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n4"}})
	if err != nil {
		t.Fatal(err)
	}
	f.append(3, d, "kept")
	for i := 1; i < 4; i++ {
		f.kill(i)
	}
	f.recoverOn(0, 1, 2)
	f.open(0)
	<-f.catalogs[0].CaughtUp()
	brief, cancel := context.WithTimeout(f.ctx, 200*time.Millisecond)
	defer cancel()
	if _, _, err := f.catalogs[0].CreateStream(brief, state.CreateRequest{Name: "new"}); err == nil {
		t.Fatal("a stream was created before n4 has heard of the recovery")
	}
	_, err = f.catalogs[0].ChangeNode(f.ctx, "n4", state.NodeDropped, false)
	wantKind(t, err, engine.KindNodeInUse)
	f.start(3)
	f.wantEntries(0, f.settled(0, fmt.Sprint("lost_and_found_", d.ID), 1), "kept")
	f.create(0, "new")
}

// While a remaining node has not heard of a recovery, a second one on that node would give out the ids of new streams again.
// And a stream that seems lost may have moved there.
func TestRecoverWaitsBeforeCreateAndDrop(t *testing.T) {
	t.Parallel()
	f, _ := beforeLoss(t)
	for i := range 4 {
		f.kill(i)
	}
	f.recoverOn(0, 1, 2)
	f.open(0)
	c, req := f.catalogs[0], state.CreateRequest{Name: "new"}
	var errs [3]error
	var statements sync.WaitGroup
	statements.Go(func() { _, _, errs[0] = c.CreateStream(f.ctx, req) })
	statements.Go(func() { _, errs[1] = c.BeginRestore(f.ctx, req, nil) })
	statements.Go(func() { _, errs[2] = c.DropStream(f.ctx, "s", false) })
	statements.Wait()
	for _, err := range errs {
		wantKind(t, err, engine.KindNoQuorum)
	}
	f.start(3)
	f.settled(0, "s", 1)
	f.create(0, "new")
}

// Nodes go by the members of the catalog that a peer tells them. A move that is not committed may still be replaced by
// another one with the same number.
func TestUncommittedMoveOfCatalogIsNotTold(t *testing.T) {
	t.Parallel()
	f, _ := beforeLoss(t)
	before := f.agree().System()
	f.crashDuring(catalog.MoveChange(before, []replication.NodeID{f.Nodes[3].Peer.ID}))
	f.start(0)
	if recalled := f.catalogs[0].Snapshot().System(); recalled.Number != before.Number+1 {
		t.Fatalf("the log of n1 does not have the move: %v", recalled)
	}
	if told := f.catalogs[0].ToldSystem(); told.Number != before.Number {
		t.Errorf("n1 tells %v, but only %v is committed", told, before)
	}
}

// The catalog has missed a RESTART, a shared stream and its consumer. No reader may go on unasked, and what n4 knows of
// the stream must come back with it.
func TestRecoverMissedConsumers(t *testing.T) {
	t.Parallel()
	f, s := beforeLoss(t)
	create := func(req state.CreateRequest) state.Desc {
		t.Helper()
		req.Members = []string{"n4"}
		d, _, err := f.catalogs[3].CreateStream(f.ctx, req)
		if err != nil {
			t.Fatal(err)
		}
		f.append(3, d)
		return d
	}
	create(state.CreateRequest{Name: "old", Consumer: &state.Consumer{Stream: s.ID}})
	f.catalogCopied()
	f.kill(0)
	schema := &state.Schema{Columns: []state.Column{{Name: "version"}, {Name: "k"}}, Version: 1, Key: 2}
	shared := create(state.CreateRequest{Name: "shared", Shared: true, Schema: schema})
	create(state.CreateRequest{Name: "new", Consumer: &state.Consumer{Stream: shared.ID, Hold: true}})
	f.close(3) // it saves its catalog
	for i := 1; i < 4; i++ {
		f.kill(i)
	}
	f.recoverOn(0, 1, 2)
	f.open(0)
	f.start(3)
	if found := f.settled(0, fmt.Sprint("lost_and_found_", shared.ID), 1); !found.Shared || !found.Schema.Equal(schema) {
		t.Errorf("found as %+v", found)
	}
	c := f.catalogs[0]
	f.await("the new consumer", func() bool { _, ok := c.Snapshot().Consumer("new"); return ok })
	if d, _ := c.Snapshot().Consumer("new"); d.Consumer.Stream != shared.ID || !d.Consumer.Hold || !d.Consumer.Unconfirmed {
		t.Errorf("found as %+v", d.Consumer)
	}
	old, _ := c.Snapshot().Consumer("old")
	if !old.Consumer.Unconfirmed {
		t.Error("the old consumer goes on, although it may have been restarted")
	}
	at := state.Position{Recovered: f.settled(0, "s", 1).Config.Recovered}
	if old, err := c.StartConsumer(f.ctx, old, s.ID, at); err != nil || old.Consumer.Unconfirmed {
		t.Errorf("after a restart: %+v, %v", old.Consumer, err)
	}
}
