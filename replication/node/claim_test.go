package node_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// A claim that waits learns why the stream is not free, and ends with its context. A released
// stream can be claimed at once.
func TestClaimOfAHeldStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStream(t, 3)
		w := c.claim(1, stream, replication.ClaimWait)
		req := node.ClaimRequest{Stream: stream, Config: c.config, Mode: replication.ClaimNoWait, Lease: 10 * time.Second, Holder: "second"}
		_, err := c.nodes[2].Claim(t.Context(), req)
		var held *node.ClaimError
		if !errors.As(err, &held) || held.Cause != replication.CauseHeld || held.Holder != "n1" || held.Remaining <= 0 {
			t.Fatalf("claim NOWAIT: %v", err)
		}
		req.Mode = replication.ClaimWait
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.nodes[2].Claim(ctx, req); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("claim of a stream that is held all the time: %v", err)
		}
		if err := w.Release(t.Context()); err != nil {
			t.Fatalf("release: %v", err)
		}
		began := time.Now()
		c.claim(2, stream, replication.ClaimWait)
		if waited := time.Since(began); waited > time.Second {
			t.Fatalf("the claim of a released stream took %v", waited)
		}
		if !errors.Is(w.Err(), node.ErrClosed) {
			t.Fatalf("a released writer says %v", w.Err())
		}
	})
}

// The outcome of a dropped writer's appends is unknown, and its lease expires by itself.
func TestDrop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStream(t, 3)
		w := c.claim(1, stream, replication.ClaimWait)
		for _, m := range c.stores {
			defer m.holdSyncs()()
		}
		r := newReplies()
		appendN(t, w, r, 1, 10)
		synctest.Wait()
		w.Drop()
		inOrder(t, r.wait(10), 1, replication.Unknown)
		<-w.Lost()
		_, err := c.nodes[2].Claim(t.Context(), node.ClaimRequest{
			Stream: stream, Config: c.config, Mode: replication.ClaimNoWait, Lease: time.Second, Holder: "next",
		})
		var held *node.ClaimError
		if !errors.As(err, &held) || held.Cause != replication.CauseHeld {
			t.Fatalf("claim of what was only dropped: %v", err)
		}
	})
}

// Renew keeps the lease of a quiet claim, which expires without it. Other claims renew their
// leases themselves.
func TestRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStream(t, 3)
		w, err := c.nodes[1].Claim(t.Context(), node.ClaimRequest{
			Stream: stream, Config: c.config, Mode: replication.ClaimWait, Lease: 10 * time.Second, Holder: "quiet", Quiet: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		valid := func() time.Duration { return w.Status().ValidUntil.Sub(c.clock.Now()) }
		time.Sleep(5 * time.Second)
		if left := valid(); left > 3*time.Second {
			t.Fatalf("a quiet claim is still valid for %v", left)
		}
		changed := w.Changed()
		w.Renew()
		for valid() < 7*time.Second { // a majority has to answer: a single answer may change the value, too
			select {
			case <-changed:
				changed = w.Changed()
			case <-time.After(time.Second):
				t.Fatalf("valid for %v a second after it was renewed", valid())
			}
		}
		time.Sleep(9 * time.Second)
		if left := valid(); left > 0 {
			t.Fatalf("a quiet claim is still valid for %v", left)
		}
		if err := w.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		w = c.claim(2, stream, replication.ClaimWait)
		time.Sleep(time.Minute)
		if left := valid(); left < 3*time.Second {
			t.Fatalf("a claim that renews itself is valid for %v", left)
		}
	})
}
