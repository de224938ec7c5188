package client_test

import (
	"testing"

	"github.com/walle-log/walle/client"
)

func (f *fixture) oldest() int64 {
	first, err := f.client().Oldest(f.ctx, f.stream)
	f.ok(err)
	return first
}

// TestTrimStopsAtHold fails if a leader's trim deletes held entries, or fails because of them.
func TestTrimStopsAtHold(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	claim := f.campaign(f.client())
	f.append(claim, "1", "2", "3", "4")
	f.exec("CREATE CONSUMER %s ON %s FROM 3 WITH (hold)")
	for range 2 {
		f.ok(claim.Trim(f.ctx, 5))
		if got := f.oldest(); got != 3 {
			t.Fatalf("the stream begins with entry %d", got)
		}
	}
}

// TestSnapshotStopsAtHold fails if a hold breaks a replicated state, or if its log is not trimmed once the hold has gone.
func TestSnapshotStopsAtHold(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	leader := f.lead(new(text), client.Options{})
	f.propose(leader, "a", "b", "c")
	f.exec("CREATE CONSUMER %s ON %s FROM 2 WITH (hold)")
	f.ok(leader.Snapshot(f.ctx))
	if got := f.oldest(); got != 2 {
		t.Fatalf("the log begins with entry %d", got)
	}
	var late text
	f.wantState(f.replicate(&late, client.Options{}), &late, "abc")
	f.exec("DROP CONSUMER %s")
	f.until("the trim is finished", func() bool { return f.oldest() == 3 })
}
