package client

import (
	"context"
	"testing"
	"time"
)

// TestSlowMove fails if a claim on slow nodes waits in a shared session for its move, or on quick nodes does not.
func TestSlowMove(t *testing.T) {
	c, err := New("") // TestMain names the cluster
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	pool := newClaimPool(c, defaultLease)
	defer pool.close()
	cand := &candidate{client: c, route: &route{pool: pool}}
	for _, step := range []time.Duration{time.Millisecond, defaultLease} {
		cand.noteStep(step)
		conn, err := cand.reconnect(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		conn.close()
		if conn.isShared() != (step == time.Millisecond) {
			t.Errorf("after a renewal of %v, the move shares a session: %v", step, conn.isShared())
		}
	}
}

// TestSessionIsDeclaredShared fails if the node does not know that many writers use a session. It would then let a claim
// follow a rename, and renew each lease with a round trip of its own.
func TestSessionIsDeclaredShared(t *testing.T) {
	c, err := New("")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	pool := newClaimPool(c, defaultLease)
	defer pool.close()
	conn, err := pool.connect(t.Context(), "s")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.close()
	shown, err := conn.query("SHOW walle_client.shares_session")
	if err != nil || string(shown.row[0]) != "on" {
		t.Errorf("shares_session is %q: %v", shown.row, err)
	}
}

// TestRoute fails if a claim that has stalled a session, or has lost two, joins the next shared one, or if one failed
// session gives all its claims sessions of their own.
func TestRoute(t *testing.T) {
	pool := newClaimPool(nil, time.Hour)
	defer pool.close()
	leaves := func(r *route, blamed bool) bool {
		s := new(seat)
		s.ctx, s.leave = context.WithCancelCause(t.Context())
		s.leave(errLate)
		s.blamed.Store(blamed)
		r.last = &conn{socket: s}
		return r.staysAlone()
	}
	culprit, bystander := &route{pool: pool}, &route{pool: pool}
	got := [3]bool{leaves(culprit, true), leaves(bystander, false), leaves(bystander, false)}
	if got != [3]bool{true, false, true} {
		t.Errorf("the culprit, a bystander, and that bystander again are alone: %v", got)
	}
}

// TestStrain fails if one slow reply lengthens the pause of each hand-over, or does not slow a burst of campaigns down.
func TestStrain(t *testing.T) {
	var pool sessionPool
	pool.lease.Store(int64(defaultLease))
	pool.noteReply(defaultLease/5, true)
	if few, many := pool.strain(maxHandOvers), pool.strain(maxCampaigns); few > 0 || many <= 0 {
		t.Errorf("a hand-over waits for %v, and a burst for %v", few, many)
	}
}
