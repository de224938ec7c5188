package scripts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/internal/pghost"
	"github.com/walle-log/walle/internal/slt"
)

// A site is where scripts run.
type site interface {
	// String completes the sentence "Running 2 scripts".
	fmt.Stringer
	// admit returns an error if the script cannot run here.
	admit(*slt.Script) error
	// prepare is called once, before the first script.
	prepare(context.Context) error
	// open returns the target for one script, and the function that cleans up after the script.
	open(context.Context, *slt.Script) (_ slt.Target, cleanUp func() error, _ error)
}

// nodesMost limits a temporary cluster, so that a mistyped number does not exhaust the machine.
const nodesMost = 9

// temporary gives each script a new cluster, whose nodes are processes of this program.
type temporary struct {
	nodes int // unless the script demands another number
}

func (temporary) String() string { return "on temporary clusters" }

func (temporary) admit(script *slt.Script) error {
	if script.Needs() > nodesMost {
		return fmt.Errorf("%s: nodes must be 1 to %d", script.Name, nodesMost)
	}
	return nil
}

// prepare removes libpq's variables. They are meant for another cluster, but pgx would apply them to every session.
func (temporary) prepare(context.Context) (err error) {
	for _, assignment := range os.Environ() {
		if name, _, _ := strings.Cut(assignment, "="); strings.HasPrefix(name, "PG") {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	return err
}

func (t temporary) open(ctx context.Context, script *slt.Script) (slt.Target, func() error, error) {
	program, err := os.Executable()
	if err != nil {
		return slt.Target{}, nil, err
	}
	dir, err := os.MkdirTemp("", "walle-test-")
	if err != nil {
		return slt.Target{}, nil, err
	}
	cluster, err := slt.StartCluster(ctx, slt.ClusterConfig{
		Program: program, Dir: dir, Nodes: cmp.Or(script.Needs(), t.nodes),
		DSN: func(addr string) string { return "postgres://walle@" + addr + "/walle?sslmode=disable" },
	})
	if err != nil {
		return slt.Target{}, nil, errors.Join(err, os.RemoveAll(dir))
	}
	return cluster.Target(slt.Simple), func() error { return errors.Join(cluster.Close(), os.RemoveAll(dir)) }, nil
}

// borrowed is the cluster of --dsn. Its hosts are the nodes, in their order.
type borrowed struct {
	cfg *pgx.ConnConfig
}

func (b borrowed) hosts() (addrs []string) {
	for _, host := range pghost.List(&b.cfg.Config) {
		addrs = append(addrs, host.Addr())
	}
	return addrs
}

func (b borrowed) String() string {
	return fmt.Sprintf("on the real cluster at %s (database %s, role %s). What the SQL changes there stays changed",
		strings.Join(b.hosts(), ","), b.cfg.Database, b.cfg.User)
}

func (borrowed) admit(script *slt.Script) error {
	if script.Needs() != 0 || script.ActsOnNodes() {
		return fmt.Errorf(`%s: the directives "node" and "nodes" need a temporary cluster; run this script without --dsn`, script.Name)
	}
	return nil
}

// prepare tries each host, so that no script stops halfway at one that is mistyped.
func (b borrowed) prepare(ctx context.Context) error {
	for i := range b.hosts() {
		s, err := b.session(ctx, i+1)
		if err != nil {
			return err
		}
		_ = s.Close(ctx) // the connection is closed even after an error
	}
	return nil
}

func (b borrowed) open(context.Context, *slt.Script) (slt.Target, func() error, error) {
	target := slt.Target{System: "walle", Protocol: slt.Simple, Nodes: len(b.hosts()), Open: b.session, Borrowed: true}
	return target, func() error { return nil }, nil
}

func (b borrowed) session(ctx context.Context, node int) (slt.Session, error) {
	return slt.OpenWith(slt.Simple, func(onNotice pgconn.NoticeHandler) (*pgconn.PgConn, error) {
		cfg := b.cfg.Copy()
		pghost.Keep(&cfg.Config, node-1)
		cfg.OnNotice = onNotice
		conn, err := client.Connect(ctx, cfg)
		if err != nil {
			return nil, client.Explain(err)
		}
		return conn.PgConn(), nil
	})
}
