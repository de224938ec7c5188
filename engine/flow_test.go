package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// An append that finds the window full must wait for room, not fail, until its context
// ends.
func TestAppendWaitsForRoom(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.Nodes[0].Tune = func(c *engine.Config) { c.Queues.WindowBytes = 64 << 10 }
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		c := f.claim(0, engine.Wait, 10*time.Second)
		f.mustAppend(c, 2000)
		for _, n := range f.Nodes[1:] {
			n.Stop()
		}
		const many = 500
		results := make(chan engine.AppendResult, 2*many) // done must not block
		started := 0
		flood := func(ctx context.Context) error {
			for range many {
				req := engine.AppendRequest{Payloads: [][]byte{make([]byte, 1024)}, Timeout: time.Minute}
				if err := c.Append(ctx, req, func(r engine.AppendResult) { results <- r }); err != nil {
					return err
				}
				started++
			}
			return nil
		}
		ctx, cancel := context.WithTimeout(f.ctx, 100*time.Millisecond)
		defer cancel()
		wantKind(t, flood(ctx), engine.KindCancelled)
		waiting := make(chan error)
		go func() { waiting <- flood(f.ctx) }()
		for _, n := range f.Nodes[1:] {
			n.Start()
		}
		if err := <-waiting; err != nil {
			t.Fatal(err)
		}
		for range started {
			if r := <-results; r.Err != nil {
				t.Fatal(r.Err)
			}
		}
	})
}

// An append that waits behind entries which get no majority must fail after its timeout, and append nothing.
func TestAppendGivesUpOnRoom(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.Nodes[0].Tune = func(c *engine.Config) { c.Queues.WindowBytes = 64 << 10 }
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		c := f.claim(0, engine.Wait, time.Hour)
		for _, n := range f.Nodes[1:] {
			n.Stop()
		}
		req := engine.AppendRequest{Payloads: [][]byte{make([]byte, 64<<10)}, Timeout: 5 * time.Second}
		if err := c.Append(f.ctx, req, func(engine.AppendResult) {}); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		wantKind(t, c.Append(f.ctx, req, func(engine.AppendResult) {}), engine.KindNoQuorum)
		if took := time.Since(began); took != req.Timeout || c.Next() != 2 {
			t.Errorf("the append has failed after %v, and the next entry is %d", took, c.Next())
		}
	})
}

// After a refusal, the appends in flight behind it are refused as well. A new append must
// wait until all of them are answered, and then succeed, unless it asks for an id that was
// predicted before the refusal.
func TestAppendAfterRefusal(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, 500*time.Millisecond)
		f.mustAppend(c, 1)
		for _, n := range f.Nodes[1:] {
			n.Stop()
		}
		results, meanwhile := make(chan engine.AppendResult, 3), make(chan error, 2)
		start := func(ctx context.Context, first replication.EntryID, done func(engine.AppendResult)) error {
			return c.Append(ctx, engine.AppendRequest{First: first, Payloads: [][]byte{payload(2)}, Timeout: time.Minute}, done)
		}
		told := func(r engine.AppendResult) { results <- r }
		if err := start(f.ctx, 2, told); err != nil {
			t.Fatal(err)
		}
		for c.Valid() > 0 { // then more is refused, until there is a quorum again
			<-time.After(c.Valid() + time.Millisecond)
		}
		ended, cancel := context.WithCancel(f.ctx)
		cancel()
		err := errors.Join(start(f.ctx, 3, func(r engine.AppendResult) {
			meanwhile <- start(f.ctx, 5, told)
			meanwhile <- start(ended, 0, told)
			told(r)
		}), start(f.ctx, 4, told))
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range f.Nodes[1:] {
			n.Start()
		}
		if r := <-results; r.Err != nil || r.First != 2 {
			t.Fatalf("the append that waited for a quorum came out as %+v", r)
		}
		wantKind(t, (<-results).Err, engine.KindNoQuorum)
		wantKind(t, (<-results).Err, engine.KindNoQuorum)
		wantKind(t, <-meanwhile, engine.KindNoQuorum)
		wantKind(t, <-meanwhile, engine.KindCancelled)
		f.mustAppend(c, 1)
		f.read(0, engine.ReadRequest{}, 1, 3)
	})
}
