package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/seaweedfs"
)

// demo is a cluster of processes, in a temporary directory.
type demo struct {
	launch.Cluster
	share int    // processors that each node uses; 0 is all
	certs string // the directory of its certificates; "" without TLS
	link  link
	far   []*proxy // a proxy for each node, if the link has a delay

	disk     int64 // bytes of each node's own file system; 0 if it has none
	unmounts []func() error

	store   *seaweedfs.Server // nil until a load needs an archive
	toStore *seaweedfs.Proxy
}

const (
	demoNodes = 3
	// demoTimeout limits the start of a cluster.
	demoTimeout = time.Minute
)

// openDemo starts a cluster in a new directory below o.dir.
func (o *options) openDemo(ctx context.Context, program string) (*demo, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.dir, "walle-bench-")
	if err != nil {
		return nil, fmt.Errorf("--dir: %w", err)
	}
	d := &demo{Cluster: launch.Cluster{Program: cmp.Or(program, self), Dir: dir}, share: o.share, link: o.link, disk: int64(o.disk)}
	if o.tls {
		d.certs = filepath.Join(dir, "certs")
	}
	if err := d.open(ctx); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

func (d *demo) open(ctx context.Context) error {
	if _, err := d.Add(demoNodes); err != nil {
		return err
	}
	if err := d.mountDisks(); err != nil {
		return fmt.Errorf("--disk needs root on Linux: %w", err)
	}
	if err := d.issueCertificates(ctx); err != nil {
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
		members = append(members, n.Name+"="+addr) // the nodes advertise these addresses to each other
	}
	for _, n := range d.Nodes {
		n.Flags = []string{"--cluster", strings.Join(members, ","), "--log-level", "warn"}
		if d.certs != "" {
			n.Flags = append(n.Flags, "--certs", d.certs)
		}
		n.Env = seaweedfs.Env()
		if d.share > 0 {
			n.Env = append(n.Env, fmt.Sprintf("GOMAXPROCS=%d", d.share))
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return d.awaitAll(ctx)
}

func (d *demo) issueCertificates(ctx context.Context) error {
	if d.certs == "" {
		return nil
	}
	subjects := [][]string{{"ca"}, {"user", "walle"}}
	for _, n := range d.Nodes {
		subjects = append(subjects, []string{"node", n.Name, "127.0.0.1"})
	}
	for _, subject := range subjects {
		args := append([]string{"cert", "--dir", d.certs}, subject...)
		if out, err := exec.CommandContext(ctx, d.Program, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("walle cert: %w: %s", err, out)
		}
	}
	return nil
}

func (d *demo) mountDisks() error {
	if d.disk == 0 {
		return nil
	}
	for _, n := range d.Nodes {
		unmount, err := mountDisk(n.Data, d.disk)
		if err != nil {
			return err
		}
		d.unmounts, n.Data = append(d.unmounts, unmount), filepath.Join(n.Data, "data")
	}
	return nil
}

// wipe kills a node, drops it from the cluster, and deletes its data. At its next start it joins as a new node.
func (d *demo) wipe(ctx context.Context, conn *pgx.Conn, n *launch.Node) error {
	n.Kill()
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	err := d.Nodes[0].Await(ctx, func(ctx context.Context) error {
		_, err := conn.Exec(ctx, "DROP NODE "+n.Name+" FORCE")
		return err
	})
	return errors.Join(err, os.RemoveAll(n.Data))
}

func (d *demo) awaitAll(ctx context.Context) error {
	for _, n := range d.Nodes {
		if err := d.await(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// await returns once the node answers and knows all nodes.
func (d *demo) await(ctx context.Context, n *launch.Node) error {
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	return n.Await(ctx, func(ctx context.Context) error { return d.ask(ctx, n) })
}

func (d *demo) ask(ctx context.Context, n *launch.Node) error {
	cfg, err := d.flagsOf(n).Config(nil)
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

// flagsOf tells a client how to reach a node.
func (d *demo) flagsOf(n *launch.Node) client.Flags {
	if d.certs != "" {
		return client.Flags{DSN: "postgres://walle@" + n.SQL + "/walle", Certs: d.certs}
	}
	return client.Flags{DSN: "postgres://bench@" + n.SQL + "/walle?sslmode=disable"}
}

// close kills the nodes and deletes their data.
func (d *demo) close() error {
	err := d.Close()
	if d.store != nil {
		err = errors.Join(err, d.toStore.Close(), d.store.Close())
	}
	for _, unmount := range d.unmounts {
		err = errors.Join(err, unmount())
	}
	err = errors.Join(err, os.RemoveAll(d.Dir))
	for _, p := range d.far {
		err = errors.Join(err, p.close())
	}
	return err
}
