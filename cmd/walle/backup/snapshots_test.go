package backup

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/walle-log/walle/client"
)

// TestStateMachines fails if a restore succeeds although no instance can start from it, if it refuses another kind of
// stream for that, or if nothing says that a backup lacks the data of checkpoints.
func TestStateMachines(t *testing.T) {
	t.Parallel()
	n, dir, ctx := startNode(t), t.TempDir(), t.Context()
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := client.New(n.dsn)
	ok(c, err)
	defer c.Close()
	state := client.State{
		Commands: map[string]func(client.Command) (any, error){"set": func(client.Command) (any, error) { return nil, nil }},
		Snapshot: func() (func(io.Writer) error, error) {
			return func(w io.Writer) error { _, err := io.WriteString(w, "state"); return err }, nil
		},
		Restore: func(client.Position, io.Reader) error { return nil },
		Fetch:   func(_ context.Context, at client.Position, _ []byte) (client.Position, error) { return at, nil },
	}
	r, err := c.Replicate(ctx, "db", state, client.Options{Create: true})
	ok(r, err)
	ok(r.Lead(ctx))
	ok(r.Call(ctx, "set", nil))
	between := now()
	ok(nil, r.Snapshot(ctx)) // 1 names │ 2 command │ 3 part │ 4 end
	ok(c.ImportCheckpoint(ctx, "elsewhere", []byte("s3://bucket/1"), client.Options{Create: true}))
	n.exec("CREATE STREAM other WITH (lease = '1min')", "CLAIM STREAM other")
	for range 3 {
		n.exec(`INSERT INTO other (data) VALUES ('\xf800')`)
	}
	n.exec("TRIM STREAM other TO 2")

	const note = `" holds only commands and references`
	wantSays(t, n.backup(dir), "elsewhere"+note)
	wantSays(t, n.restore(dir, "--stream", "elsewhere", "--as", "fetched"), "fetched"+note)
	ok(c.Replicate(ctx, "fetched", state, client.Options{}))
	for _, until := range []string{between, "3"} {
		wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "db", "--as", "whole", "--until", until),
			"no whole snapshot", "complete with entry 4", "--from 2")
	}
	wantSays(t, n.restore(dir, "--stream", "db", "--as", "part", "--until", "3", "--from", "2"), "no whole snapshot")
	out := n.restore(dir, "--stream", "db", "--as", "whole", "--until", "4") +
		n.restore(dir, "--stream", "other", "--as", "copy", "--until", "2")
	if strings.Contains(out, "WARNING") {
		t.Error(out)
	}
	ok(c.Replicate(ctx, "whole", state, client.Options{}))

	// A retention that the source has must not be refused as a new one.
	ok(r.Call(ctx, "set", nil))
	n.exec("ALTER STREAM db RESET (service)", "ALTER STREAM db SET (retention = '1d') FORCE")
	n.backup(dir)
	n.restore(dir, "--stream", "db", "--as", "limited", "--until", "5")
	n.want("SELECT retention_ms FROM walle.streams WHERE name = 'limited'", "86400000")
}
