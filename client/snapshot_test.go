package client_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// awaitSnapshot waits until the stream keeps the end of a snapshot.
func (f *fixture) awaitSnapshot() {
	f.Helper()
	f.poll("the leader takes a snapshot", func() bool {
		return f.number("SELECT count(*) FROM "+pgx.Identifier{f.stream}.Sanitize()+` WHERE substr(data, 1, 1) = '\xfd'`) > 0
	})
}

// TestTrimmedSnapshotIsReplaced_Slow fails if no instance can start after a TRIM has taken the only snapshot of an idle
// service.
func TestTrimmedSnapshotIsReplaced_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newFixture(t)
	a := f.lead(new(text), client.Options{})
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	f.exec("TRIM STREAM %s TO 5")
	f.awaitSnapshot()
	f.ok(a.Snapshot(f.ctx)) // still without a command that could give it a position
	var ben text
	f.wantState(f.replicate(&ben, client.Options{}), &ben, "ab")
}

func writing(data string, failure error) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, data)
		return errors.Join(err, failure)
	}
}

// TestImport fails if an instance lacks imported data, gets part of a failed import, or if an import replaces a state.
func TestImport(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var early, late text
	c, follower := f.client(), f.replicate(&early, client.Options{ReadOnly: true})
	_, err := c.Import(f.ctx, f.stream, writing(strings.Repeat("x", 300_000), context.Canceled), client.Options{})
	f.fails(err, context.Canceled, "")
	at, err := c.Import(f.ctx, f.stream, writing("old", nil), client.Options{})
	f.ok(err)
	if first, err := c.Oldest(f.ctx, f.stream); first < 2 {
		t.Errorf("the opening is not trimmed: the stream begins at %d (%v)", first, err)
	}
	source := text{data: []byte("old"), at: at}
	f.propose(f.lead(&source, client.Options{}), "a")
	_, err = c.Import(f.ctx, f.stream, writing("again", nil), client.Options{})
	f.fails(err, client.ErrNotEmpty, "")
	f.wantState(follower, &early, "olda")
	f.wantState(f.replicate(&late, client.Options{}), &late, "olda")
	if source.restores > 0 {
		t.Error("the instance that had the data has restored it")
	}
}

// TestSnapshotOfPreloadedState fails if Snapshot succeeds, and other instances lack what the leader has started with.
func TestSnapshotOfPreloadedState(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var early, late text
	a, b := f.lead(&text{data: []byte("old")}, client.Options{}), f.replicate(&early, client.Options{})
	f.awaitStandbys(1)
	f.ok(a.Snapshot(f.ctx))
	f.propose(a, "a")
	f.wantState(b, &early, "olda")
	f.wantState(f.replicate(&late, client.Options{}), &late, "olda")

	f = newFixture(t)
	var next text
	a = f.lead(&text{data: []byte("old")}, client.Options{})
	f.propose(a, "a")
	f.ok(a.Snapshot(f.ctx))
	f.wantState(f.replicate(&next, client.Options{}), &next, "olda")
}

// TestCloseAfterTrim fails if the last instance stops without replacing a snapshot that has just been trimmed.
func TestCloseAfterTrim(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	anna := f.join("anna", 1, long)
	for f, instance := range map[*fixture]struct {
		replica *client.Replica
		close   func(*client.Replica) error
	}{
		f:         {f.replicate(new(text), client.Options{}), (*client.Replica).Close},
		f.part(0): {anna.replicas[0], func(*client.Replica) error { return anna.Close() }},
	} {
		f.awaitLead(instance.replica)
		f.propose(instance.replica, "a", "b")
		f.exec("SET walle_client.service = '*'", "TRIM STREAM %s TO 3")
		f.ok(instance.close(instance.replica))
		var next text
		f.wantState(f.replicate(&next, client.Options{}), &next, "ab")
	}
}
