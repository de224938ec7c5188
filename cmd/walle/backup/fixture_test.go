package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/server"
)

// node is a cluster of one node in this process, and a session of the role walle.
type node struct {
	t    testing.TB
	dsn  string
	conn *cluster
	stop func()
}

func startNode(t testing.TB) *node { return startNodeIn(t, t.TempDir()) }

func startNodeIn(t testing.TB, dir string) *node { return startNodeWith(t, server.Config{Data: dir}) }

func startNodeWith(t testing.TB, cfg server.Config) *node {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	serves, ended := make(addressLog, 1), make(chan struct{})
	go func() {
		defer close(ended)
		cfg.Version, cfg.SQL, cfg.Peer, cfg.MinFree = "test", "127.0.0.1:0", "127.0.0.1:0", 1<<20
		if err := server.Run(ctx, cfg, slog.New(serves)); err != nil {
			t.Error(err)
		}
	}()
	n := &node{t: t, stop: func() { cancel(); <-ended }}
	t.Cleanup(n.stop)
	select {
	case addr := <-serves:
		n.dsn = "postgres://walle:first@" + addr + "/walle" // for the tests that give walle a password
	case <-ended:
		t.FailNow()
	}
	n.conn = n.connect()
	return n
}

// addressLog is a log that yields the address for clients when the node serves.
type addressLog chan string

func (addressLog) Enabled(_ context.Context, l slog.Level) bool { return l == slog.LevelInfo }
func (l addressLog) WithAttrs([]slog.Attr) slog.Handler         { return l }
func (l addressLog) WithGroup(string) slog.Handler              { return l }

func (l addressLog) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if r.Message == "node serves" && a.Key == "sql" {
			l <- a.Value.String()
		}
		return true
	})
	return nil
}

func (n *node) connect() *cluster {
	n.t.Helper()
	c, err := connect(n.t.Context(), client.Flags{DSN: n.dsn}, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { c.close(context.Background()) })
	return c
}

func (n *node) exec(statements ...string) {
	n.t.Helper()
	for _, s := range statements {
		if _, err := n.conn.Exec(n.t.Context(), s); err != nil {
			n.t.Fatalf("%s: %v", s, err)
		}
	}
}

// query returns the values of a result, with a space between columns and a comma between rows.
func (n *node) query(sql string) string {
	n.t.Helper()
	rows, _ := n.conn.Query(n.t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
	list, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
		var values []string
		for _, v := range row.RawValues() {
			values = append(values, string(v))
		}
		return strings.Join(values, " "), nil
	})
	if err != nil {
		n.t.Fatalf("%s: %v", sql, err)
	}
	return strings.Join(list, ", ")
}

func (n *node) want(sql, want string) {
	n.t.Helper()
	if got := n.query(sql); got != want {
		n.t.Fatalf("%s\n got: %s\nwant: %s", sql, got, want)
	}
}

// wantStreams compares the names, first and last entries of all streams.
func (n *node) wantStreams(want string) {
	n.t.Helper()
	n.want("SELECT name, first_entry_id || '-' || tail_entry_id FROM walle.streams ORDER BY name", want)
}

// fill appends a group of entries to a stream, which it creates if necessary.
func (n *node) fill(stream string, entries int) {
	n.t.Helper()
	s := qualified(stream)
	n.exec("CREATE STREAM IF NOT EXISTS "+s, "CLAIM STREAM "+s,
		fmt.Sprintf("INSERT INTO %s (data) SELECT md5(random()::text)::bytea FROM generate_series(1, %d)", s, entries),
		"RELEASE STREAM "+s)
}

// command runs walle backup or walle restore against n. It returns all that the command has printed.
func (n *node) command(cmd *cobra.Command, args ...string) (string, error) {
	var out strings.Builder
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(append([]string{"--dsn", n.dsn}, args...))
	cmd.SilenceUsage = true
	err := cmd.ExecuteContext(n.t.Context())
	return out.String(), err
}

func (n *node) backup(args ...string) string {
	n.t.Helper()
	return n.succeeds(Command("test"), args...)
}

func (n *node) restore(args ...string) string {
	n.t.Helper()
	return n.succeeds(RestoreCommand(), args...)
}

func (n *node) succeeds(cmd *cobra.Command, args ...string) string {
	n.t.Helper()
	out, err := n.command(cmd, args...)
	if err != nil {
		n.t.Fatalf("%s %q: %s", cmd.Name(), args, out)
	}
	return out
}

func (n *node) fails(cmd *cobra.Command, args ...string) string {
	n.t.Helper()
	out, err := n.command(cmd, args...)
	if err == nil {
		n.t.Fatalf("%s %q succeeds: %s", cmd.Name(), args, out)
	}
	return out
}

// newRun returns a run of walle backup, for a place that a test controls.
func (n *node) newRun(p place.Place) *run {
	return &run{place: p, cluster: n.connect(), bar: terminal.NewBar(io.Discard), program: "test"}
}

func wantSays(t testing.TB, out string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(out, part) {
			t.Fatalf("want %q in:\n%s", part, out)
		}
	}
}

func verify(t testing.TB, dir string) []Damage {
	t.Helper()
	v, err := Verify(t.Context(), place.Directory(dir), nil, terminal.NewBar(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	return v.Damage
}

func wantIntact(t testing.TB, dir string) {
	t.Helper()
	if damage := verify(t, dir); damage != nil {
		t.Fatalf("%+v", damage)
	}
}

func now() string { return timeText(time.Now()) }

// watched is a directory that asks a test before each operation: "get", "put" or "remove".
type watched struct {
	place.Directory
	before func(operation, name string) error
}

var errKilled = errors.New("killed")

func (w watched) Get(ctx context.Context, name string) ([]byte, error) {
	if err := w.before("get", name); err != nil {
		return nil, err
	}
	return w.Directory.Get(ctx, name)
}

func (w watched) Put(ctx context.Context, name string, data []byte) error {
	if err := w.before("put", name); err != nil {
		return err
	}
	return w.Directory.Put(ctx, name, data)
}

func (w watched) Remove(ctx context.Context, name string) error {
	if err := w.before("remove", name); err != nil {
		return err
	}
	return w.Directory.Remove(ctx, name)
}

// during returns a place that calls do once, before the first operation on a name with a prefix.
func during(dir, operation, prefix string, do func()) place.Place {
	done := false
	return watched{place.Directory(dir), func(o, name string) error {
		if !done && o == operation && strings.HasPrefix(name, prefix) {
			done = true
			do()
		}
		return nil
	}}
}

// backupOverrunning calls do when a run has read its first stream. The run saves the entries of that call too, as it
// would if their writer's clock were behind, and as every run of release 0.10 did.
func (n *node) backupOverrunning(dir string, do func()) {
	n.t.Helper()
	var r *run
	r = n.newRun(during(dir, "put", streamsPrefix, func() {
		do()
		r.cutoff.began = time.Now()
	}))
	must(n.t, r.backup(n.t.Context()))
}
