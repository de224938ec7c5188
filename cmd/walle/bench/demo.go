package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/internal/launch"
)

// demo is a cluster of processes, in a temporary directory.
type demo struct {
	launch.Cluster
	share int // processors that each node uses; 0 is all
	link  link
	far   []*proxy // to each node, if the link has a delay
}

const (
	demoNodes = 3
	// demoPatience limits the start of a cluster.
	demoPatience = time.Minute
)

// openDemo starts a cluster in a new directory below o.dir.
func (o *options) openDemo(ctx context.Context) (*demo, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.dir, "walle-bench-")
	if err != nil {
		return nil, fmt.Errorf("--dir: %w", err)
	}
	d := &demo{Cluster: launch.Cluster{Program: cmp.Or(o.program, self), Dir: dir}, share: o.share, link: o.link}
	if err := d.open(ctx); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

func (d *demo) open(ctx context.Context) error {
	if _, err := d.Add(demoNodes); err != nil {
		return err
	}
	var members []string
	for _, n := range d.Nodes {
		addr := n.Peer
		if d.link != (link{}) {
			p, err := openProxy(d.link, n.Peer)
			if err != nil {
				return err
			}
			d.far, addr = append(d.far, p), p.addr()
		}
		members = append(members, n.Name+"="+addr) // which the nodes tell each other
	}
	for _, n := range d.Nodes {
		n.Flags = []string{"--cluster", strings.Join(members, ","), "--log-level", "warn"}
		if d.share > 0 {
			n.Env = []string{fmt.Sprintf("GOMAXPROCS=%d", d.share)}
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, n := range d.Nodes {
		if err := d.await(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// await returns once the node answers and knows all nodes.
func (d *demo) await(ctx context.Context, n *launch.Node) error {
	ctx, cancel := context.WithTimeout(ctx, demoPatience)
	defer cancel()
	return n.Await(ctx, func(ctx context.Context) error { return d.ask(ctx, n) })
}

func (d *demo) ask(ctx context.Context, n *launch.Node) error {
	cfg, err := client.Flags{DSN: dsnOf(n)}.Config(nil)
	if err != nil {
		return err
	}
	conn, err := client.Connect(ctx, cfg)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var known int
	err = conn.QueryRow(ctx, "SELECT count(*) FROM walle.nodes WHERE alive AND sql_addr <> ''").Scan(&known)
	if err == nil && known < len(d.Nodes) {
		err = fmt.Errorf("it knows %d of %d nodes", known, len(d.Nodes))
	}
	return err
}

func dsnOf(n *launch.Node) string { return "postgres://bench@" + n.SQL + "/walle?sslmode=disable" }

// close kills the nodes and deletes their data.
func (d *demo) close() error {
	err := errors.Join(d.Close(), os.RemoveAll(d.Dir))
	for _, p := range d.far {
		err = errors.Join(err, p.close())
	}
	return err
}
