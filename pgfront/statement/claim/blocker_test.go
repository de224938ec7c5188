package claim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
)

// A claim must not be told that it waits for itself.
func TestClaimBlocker(t *testing.T) {
	own, other := replication.ClaimID{Node: 1, Nonce: 1}, replication.ClaimID{Node: 1, Nonce: 2}
	for _, c := range []struct {
		promised replication.ClaimID
		writer   status.Writer
		want     string
	}{
		{own, status.Writer{Term: 3, Node: 1}, "its replicas"},
		{own, status.Writer{}, "its replicas"},
		{other, status.Writer{}, "another claim"},
	} {
		w := &claimWait{}
		w.begun(own)
		replicas := []status.Replica{{Status: replication.Status{Promised: 3, Claim: c.promised, Remaining: time.Second}}}
		if kind, _ := w.blocker(replicas, c.writer, c.writer.Term != 0); kind != c.want {
			t.Errorf("%+v: the claim waits for %s", c, kind)
		}
	}
}
