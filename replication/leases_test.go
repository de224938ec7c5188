package replication

import (
	"testing"
	"time"
)

func TestFencedLease(t *testing.T) {
	status := func(promised, last Term, lease, remaining time.Duration) Status {
		return Status{Claim: ClaimID{Node: 1, Nonce: uint64(promised)}, Promised: promised, Last: last, Lease: lease, Remaining: remaining}
	}
	forced := status(3, 2, time.Second, time.Minute)
	ofNode := status(3, 2, time.Second, time.Second)
	ofNode.Holder = NodeHolder("resolver")
	for _, c := range []struct {
		name     string
		statuses Statuses
		want     time.Duration
	}{
		{"a claim with force waits", Statuses{forced, forced}, time.Minute},
		{"an earlier writer has released", Statuses{forced, status(1, 1, 0, 0)}, time.Minute},
		{"its term has begun elsewhere", Statuses{forced, status(3, 3, time.Second, 0)}, 0},
		{"a claim has found the stream free", Statuses{status(3, 2, time.Hour, claimHoldOff)}, 0},
		{"a node's term is not durable yet", Statuses{ofNode}, 0},
	} {
		if got := c.statuses.FencedLease(); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
