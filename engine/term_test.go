package engine_test

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
)

// promise makes a node promise a term to a claim that dies at once.
func (f *fixture) promise(node int, term replication.Term) {
	n := f.Nodes[node]
	n.Engine.Deliver([]replication.Envelope{{
		From: n.Peer.ID, To: n.Peer.ID, Stream: stream, Claim: replication.ClaimID{Node: n.Peer.ID, Nonce: 1},
		Config: f.config.Number, Msg: replication.Prepare{Term: term, Holder: "dies", Lease: long, Force: true},
	}})
	f.awaitPromise(node, term)
}

// awaitPromise returns the answers of Status once a node has promised a term.
func (f *fixture) awaitPromise(node int, term replication.Term) []status.Replica {
	f.t.Helper()
	for {
		replicas, err := f.Nodes[node].Engine.Status.Replicas(f.ctx, stream, f.config)
		if err != nil {
			f.t.Fatal(err)
		}
		if slices.ContainsFunc(replicas, func(r status.Replica) bool { return r.Node == f.Nodes[node].Peer.ID && r.Status.Promised >= term }) {
			return replicas
		}
	}
}

// A term that a writer only tries to rise to may be won by another claim. It must be shown neither to the
// writer's client nor to others.
func TestRiseShowsNoTriedTerm(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1)
		c := f.claim(0, engine.Wait, long)
		won := c.Term()

		// The writer rises in a configuration that n2 never hears of.
		next := f.config
		next.Number++
		f.configure(next, 0)
		f.Nodes[0].Engine.MoveClaim(stream)
		replicas := f.awaitPromise(0, won+1)
		if c.Term() != won {
			t.Errorf("the claim has won term %d, and shows %d", won, c.Term())
		}
		rising := slices.DeleteFunc(slices.Clone(replicas), func(r status.Replica) bool { return r.Status.Follows() })
		for _, answers := range [][]status.Replica{replicas, rising} {
			for _, node := range []int{0, 3} {
				if w, ok := f.Nodes[node].Engine.Status.WriterOf(f.ctx, stream, next, answers); !ok || w.Term != won || w.Name != "test on n1" {
					t.Errorf("n%d shows writer %+v for %+v", node+1, w, answers)
				}
			}
		}
	})
}

// A claim with the promise of a minority has no term, and is not the writer.
func TestFailedClaimShowsNoTerm(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2)
		f.brief(0).Drop()
		f.promise(1, 9)
		if w, ok := f.Nodes[0].Engine.Status.WriterOf(f.ctx, stream, f.config, f.awaitPromise(1, 9)); ok && w.Name != "brief" {
			t.Errorf("the writer is %+v", w)
		}
		if _, err := f.tryClaim(0, engine.NoWait, long); engine.KindOf(err) == engine.KindHeld && wantKind(t, err, engine.KindHeld).Term == 9 {
			t.Errorf("the error names term 9: %+v", err)
		}
	})
}
