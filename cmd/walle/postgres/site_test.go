//go:build linux

package postgres_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

const patience = 3 * time.Minute

// The scenarios share a node, a directory, and the result of one initdb.
var (
	shared *launch.Cluster
	rig    *pgrig.Rig
	open   func() error
)

func TestMain(m *testing.M) {
	longtest.MostlyWaiting()
	dir, err := os.MkdirTemp("", "walle-pg-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	open = sync.OnceValue(func() error { return openSite(dir) })
	m.Run()
	if shared != nil {
		_ = shared.Close()
	}
}

func openSite(dir string) error {
	program, err := exec.LookPath(os.Getenv("WALLE_PROGRAM"))
	if err != nil {
		program = filepath.Join(dir, "walle")
		if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, "..").CombinedOutput(); err != nil {
			return fmt.Errorf("build walle: %w\n%s", err, out)
		}
	}
	if rig, err = pgrig.Open(dir, program); err != nil {
		return err
	}
	if shared, err = startCluster(dir, 1); err != nil {
		return err
	}
	// Small segments, one database less and cheap logins save half of the processor time.
	_, err = rig.Run(context.Background(), "/bin/sh", "-ec", `
		initdb --no-sync --username=postgres --auth=md5 --pwfile=password --wal-segsize=1 --data-checksums template
		printf '%s\n' "password_encryption = md5" "max_connections = 20" "min_wal_size = 2MB" "jit = off" > template/postgresql.conf
		printf '%s\n' 'ALTER DATABASE template0 IS_TEMPLATE false' 'DROP DATABASE template0' | postgres --single -F -D template template1`)
	return err
}

func startCluster(dir string, count int) (*launch.Cluster, error) {
	c := &launch.Cluster{Program: rig.Walle, Dir: dir}
	err := c.Found(count, func(_ int, n *launch.Node) { n.Flags = append(n.Flags, "--min-free=64MiB") })
	for _, n := range c.Nodes {
		if err == nil {
			err = awaitNode(n)
		}
	}
	return c, err
}

func awaitNode(n *launch.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return n.Await(ctx, func(context.Context) error {
		_, err := get(n.HTTP, "/readyz")
		return err
	})
}

// get returns a page, and fails unless its status is 200.
func get(addr, path string) (string, error) {
	r, err := http.Get("http://" + addr + path)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	page, err := io.ReadAll(r.Body)
	return string(page), errors.Join(err, expect(r.StatusCode == http.StatusOK, path+": "+r.Status))
}

// A database is one test's stream.
type database struct {
	*testing.T
	ctx     context.Context
	cluster *launch.Cluster
	stream  string
	program string // walle

	changesLimits bool // such as max_connections, in the files
}

func newDatabase(t *testing.T) database {
	t.Parallel()
	_, err := installed.Server(installed.Supported())
	installed.Need(t, err)
	if err := open(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	t.Cleanup(cancel)
	d := database{T: t, ctx: ctx, cluster: shared, stream: "db" + strings.ToLower(rand.Text()[:8]), program: rig.Walle}
	t.Cleanup(func() {
		files, _ := filepath.Glob(rig.Path(d.stream + "*"))
		for _, file := range files {
			_ = os.RemoveAll(file) // or else at the end
		}
	})
	return d
}

// withOwnCluster is for a test that disturbs its nodes.
func (d database) withOwnCluster(nodes int) database {
	var err error
	d.cluster, err = startCluster(d.TempDir(), nodes)
	d.Cleanup(func() { d.must(d.cluster.Close()) })
	d.must(err)
	return d
}

func (d database) url() string {
	return "postgres://walle@" + launch.Hosts(d.cluster.Nodes) + "/walle?sslmode=disable"
}

// run runs a program as the user of the servers.
func (d database) run(program string, args ...string) string {
	d.Helper()
	out, err := rig.Run(d.ctx, program, args...)
	d.must(err)
	return out
}

func (d database) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// walle runs a subcommand of walle postgres. On a busy machine, that may give up before it has done anything.
func (d database) walle(command string, flags ...string) (string, error) {
	for {
		out, err := rig.Run(d.ctx, d.program, append([]string{"postgres", command, "--dsn", d.url(), d.stream}, flags...)...)
		if !strings.Contains(out, "servers: the cluster does not answer") {
			return out, err
		}
	}
}

// does runs a subcommand that has to succeed.
func (d database) does(command string, flags ...string) string {
	d.Helper()
	out, err := d.walle(command, flags...)
	d.must(err)
	return out
}

// declines runs a subcommand that has to fail with a message.
func (d database) declines(message, command string, flags ...string) {
	d.Helper()
	if out, err := d.walle(command, flags...); err == nil || !strings.Contains(out, message) {
		d.Fatalf("%s ends with %v, want %q:\n%s", command, err, message, out)
	}
}

// admin runs statements on WALLE, with the stream's name for $s.
func (d database) admin(statements ...string) (result string) {
	d.Helper()
	for _, sql := range statements {
		var err error
		result, err = query(d.ctx, d.url(), strings.ReplaceAll(sql, "$s", d.stream))
		d.must(err)
	}
	return result
}

// query returns the last value that statements return.
func query(ctx context.Context, url, sql string) (value string, err error) {
	conn, err := pgconn.Connect(ctx, url)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, sql).ReadAll()
	for _, r := range results {
		for _, row := range r.Rows {
			value = string(row[0])
		}
	}
	return value, err
}
