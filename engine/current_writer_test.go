package engine_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

func isRelease(e replication.Envelope) bool {
	_, ok := e.Msg.(replication.Release)
	return ok
}

// wantNoWriter demands that no node shows a writer, although at least that many replicas still grant a lease.
func (f *fixture) wantNoWriter(leases int) {
	f.t.Helper()
	for i, n := range f.Nodes {
		replicas, granted := f.awaitPromise(i, 1), 0
		for _, r := range replicas {
			if r.Status.Remaining > 0 {
				granted++
			}
		}
		if granted < leases {
			f.t.Fatalf("%d replicas grant a lease, want %d", granted, leases)
		}
		if w, ok := n.Engine.Status.WriterOf(f.ctx, stream, f.config, replicas); ok {
			f.t.Errorf("n%d finds writer %+v among all members", i+1, w)
		}
		if w, ok := n.Engine.Status.CurrentWriter(f.ctx, stream, f.config); ok {
			f.t.Errorf("n%d finds writer %+v in a majority", i+1, w)
		}
	}
}

// A release returns when a majority knows of it. The other replicas may never hear of it.
func TestReleasedClaimIsNoWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		time.Sleep(time.Second)
		f.Lose(func(e replication.Envelope) bool { return isRelease(e) && e.To == f.Nodes[2].Peer.ID })
		if err := c.Release(f.ctx); err != nil {
			t.Fatal(err)
		}
		f.wantNoWriter(1)
	})
}

// A replica that has missed the next claim still reports the release of the last one.
func TestEarlierReleaseHidesNoWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 3)
		if err := f.claim(2, engine.Wait, long).Release(f.ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		f.Lose(func(e replication.Envelope) bool {
			_, prepares := e.Msg.(replication.Prepare)
			return prepares && e.To == f.Nodes[2].Peer.ID
		})
		c := f.claim(0, engine.Wait, long)
		if w, ok := f.Nodes[2].Engine.Status.WriterOf(f.ctx, stream, f.config, f.awaitPromise(0, c.Term())); !ok || w.Term != c.Term() {
			t.Errorf("the writer is %+v, want term %d", w, c.Term())
		}
	})
}

// The claim with which a node starts a term is not shown, and does not make NOWAIT fail.
func TestClaimOfNodeIsNoWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 3)
		time.Sleep(time.Second) // until all links are up
		f.Lose(isRelease)
		ended := make(chan error, 1)
		go func() { ended <- f.Nodes[0].Engine.StartTerm(f.ctx, stream, f.config) }()
		time.Sleep(50 * time.Millisecond)
		f.wantNoWriter(2)

		time.AfterFunc(50*time.Millisecond, func() { f.Lose(nil) })
		f.claim(1, engine.NoWait, long)
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
