package client

import (
	"context"
	"testing"
	"time"
)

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
