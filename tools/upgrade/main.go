// Command upgrade upgrades a cluster of three nodes one by one, from one program
// to another, and back, while clients append, and make, rename and drop streams:
//
//	go run ./tools/upgrade -old RELEASED -new PROGRAM
//
// PROGRAM is built from this source tree: the cluster has to reach its newest version.
// All clients have to get on after each step, no process may end by itself, and in
// the end everything that was acknowledged has to be there, once and in order.
// A new format is refused until the last node is upgraded. Then the entries move to an archive, and are checked again.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/launch"
)

func main() {
	before := flag.String("old", "", "the released `program`")
	after := flag.String("new", "", "the `program` that it is upgraded to")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *before, *after); err != nil {
		fmt.Fprintln(os.Stderr, "upgrade:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, before, after string) error {
	if before == "" || after == "" {
		return errors.New("give both programs: -old and -new")
	}
	dir, err := os.MkdirTemp("", "walle-upgrade-")
	if err != nil {
		return err
	}
	c := &launch.Cluster{Program: before, Dir: dir}
	if err := errors.Join(upgrade(ctx, c, before, after), c.Close()); err != nil {
		return fmt.Errorf("%w\nthe nodes' logs and data are in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

// upgrade takes a cluster from one program to the other, with two returns on the way.
func upgrade(ctx context.Context, c *launch.Cluster, before, after string) error {
	ctx, died := context.WithCancelCause(ctx)
	defer died(nil)
	nodes, err := c.Add(3)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		n.Flags, n.OnDeath = launch.FoundFlags(nodes), died
		if err := n.Start(); err != nil {
			return err
		}
	}
	l, err := startLoad(ctx, dsn(nodes...))
	if err != nil {
		return err
	}
	defer l.stop()
	archive := filepath.Join(c.Dir, "archive")
	if err := os.Mkdir(archive, 0o700); err != nil {
		return err
	}
	for i, step := range []struct {
		node    int
		program string
		says    string
	}{
		{0, after, "n1 is upgraded"},
		{1, after, "n2 is upgraded"},
		{1, before, "n2 is back"},
		{0, before, "n1 is back"},
		{2, after, "n3 is upgraded"},
		{1, after, "n2 is upgraded"},
		{0, after, "n1 is upgraded, the last"},
	} {
		if err := l.progress(ctx); err != nil {
			return err
		}
		if n := nodes[step.node]; i%2 == 1 { // each program has to go on with what the other leaves after a crash
			n.Kill()
		} else if err := n.End(ctx, syscall.SIGTERM); err != nil {
			return err
		}
		if err := replace(ctx, nodes[step.node], step.program); err != nil {
			return err
		}
		if step.program == after && slices.ContainsFunc(nodes, func(n *launch.Node) bool { return n.Program != after }) {
			if err := refusesNewFormats(ctx, nodes[step.node], archive); err != nil {
				return err
			}
		}
		fmt.Println(step.says)
	}
	return l.finish(ctx, archive)
}

// finish stops the load on an upgraded cluster, and checks the entries before and after they move to an archive.
func (l *load) finish(ctx context.Context, archive string) error {
	if err := await(ctx, "the cluster's version rises", l.risen); err != nil {
		return err
	}
	if err := l.progress(ctx); err != nil {
		return err
	}
	l.stop()
	if err := l.check(ctx); err != nil {
		return err
	}
	fmt.Println("nothing is lost: entries of each writer, and streams that were made:", l.done())
	if err := l.evict(ctx, archive); err != nil {
		return err
	}
	if err := l.check(ctx); err != nil {
		return fmt.Errorf("with the archive: %w", err)
	}
	fmt.Println("the entries were archived, evicted and read back")
	return nil
}

// risen returns an error until the cluster has the newest version of this source tree.
func (l *load) risen(ctx context.Context) error {
	return l.session(ctx, func(conn *pgx.Conn) error {
		var version int
		err := conn.QueryRow(ctx, "SELECT min(cluster_version) FROM walle.nodes").Scan(&version)
		if err == nil && version < int(state.VersionNewest) {
			err = fmt.Errorf("it is %d, not %d", version, state.VersionNewest)
		}
		return err
	})
}
