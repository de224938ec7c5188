package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/tools/rig/network"
)

// A cluster is a set of walle processes, and the network between them and the clients. Nodes
// are numbered from 1; host 0 stands for the clients, and the host after the nodes is for a clone.
// A node that is replaced leaves its number and name to its successor.
type cluster struct {
	cfg        clusterConfig
	advertises bool // see knowsAdvertise
	nodes      []*node
	network    *network.Network // nil on loopback
	ports      *port.Block      // on loopback
	store      *objectStore     // nil without an archive
}

// clusterConfig says what to start.
type clusterConfig struct {
	walle    string   // the binary
	flags    []string // more flags for each node
	dir      string   // of logs and data
	nodes    int      // that found the cluster
	spares   int      // nodes that join it
	vacant   int      // machines that stay down until the operator lets them join
	disk     int64    // size of a disk in bytes; 0 takes plain directories
	holds    bool     // the run has a consumer with hold
	archive  bool     // the cluster has an object store
	loopback bool
	distance network.Distance // between nodes, if not 0; not on loopback
	logLevel string
}

// startCluster starts the processes and their supervisors. It leaves out what this machine
// can't do, and reports that by say.
func startCluster(ctx context.Context, cfg clusterConfig, say func(format string, args ...any)) (_ *cluster, err error) {
	c := &cluster{cfg: cfg, advertises: knowsAdvertise(ctx, cfg.walle)}
	var dirs []string
	for i := range cfg.nodes + cfg.spares + cfg.vacant {
		dirs = append(dirs, filepath.Join(cfg.dir, fmt.Sprintf("n%d", i+1)))
	}
	if !cfg.loopback {
		if c.network, err = network.Open(len(dirs)+1, cfg.distance); err != nil {
			say("no network of namespaces, so loopback and no faults of the network: %v", err)
		}
	}
	if c.network == nil {
		if c.ports, err = port.Hold(portsOfHost * (len(dirs) + 1)); err != nil {
			return nil, err
		}
	}
	if cfg.archive {
		if c.store, err = c.openObjectStore(ctx); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	disks, err := newDisks(dirs, cfg.disk, say)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	for i, d := range disks {
		n := c.newNode(i+1, filepath.Base(d.dir), d)
		n.joins, n.vacant = i >= cfg.nodes, i >= cfg.nodes+cfg.spares
		c.nodes = append(c.nodes, n)
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// start starts the founders, and then the spares.
func (c *cluster) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, judgePatience)
	defer cancel()
	for _, group := range [][]*node{c.nodes[:c.cfg.nodes], c.nodes[c.cfg.nodes:]} {
		for _, n := range group {
			c.configure(n)
			n.supervise()
		}
		if err := c.serving(ctx, group); err != nil {
			return err
		}
	}
	return nil
}

// newNode makes a node on a host. It has no flags yet.
func (c *cluster) newNode(host int, name string, d *disk) *node {
	a := c.addressesOf(host)
	n := &node{
		number: host, name: name, walle: c.cfg.walle, sql: a.sql, peer: a.peer, http: a.http, disk: d,
		log: filepath.Join(c.cfg.dir, name+".log"), onHost: func(f func() error) error { return f() }, changed: make(chan struct{}),
	}
	if c.network != nil {
		n.onHost = func(f func() error) error { return c.network.Within(host, f) }
	}
	return n
}

// newClone makes a node with the name and flags of another one, but on the host for clones.
func (c *cluster) newClone(original *node, d *disk) *node {
	n := c.newNode(len(c.nodes)+1, original.name, d)
	n.seeds, n.advertises = original.seeds, original.advertises
	c.listen(n)
	n.name, n.log, n.outcast = "the clone of "+n.name, filepath.Join(c.cfg.dir, "clone.log"), true
	return n
}

// connect opens a session with these settings on a node.
func (c *cluster) connect(ctx context.Context, node int, settings map[string]string) (*pgx.Conn, error) {
	return c.connectTo(ctx, c.nodes[node-1], settings)
}

func (c *cluster) connectTo(ctx context.Context, n *node, settings map[string]string) (*pgx.Conn, error) {
	cfg, err := pgx.ParseConfig(fmt.Sprintf("postgres://nemesis@%s/walle?sslmode=disable", n.sql))
	if err != nil {
		return nil, err
	}
	if c.network != nil {
		cfg.DialFunc = c.network.Dial
	}
	maps.Copy(cfg.RuntimeParams, settings)
	cfg.OnNotice = func(conn *pgconn.PgConn, n *pgconn.Notice) {
		if n.Severity == "WARNING" {
			conn.CustomData()["warned"] = true
		}
	}
	return pgx.ConnectConfig(ctx, cfg)
}

// warned reports whether there was a WARNING since the last call.
func warned(conn *pgx.Conn) bool {
	data := conn.PgConn().CustomData()
	defer delete(data, "warned")
	return data["warned"] != nil
}

// ready returns an error unless a node's /readyz answers 200.
func (c *cluster) ready(ctx context.Context, n *node) error {
	transport := &http.Transport{DisableKeepAlives: true}
	if c.network != nil {
		transport.DialContext = c.network.Dial
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.http+"/readyz", nil)
	if err != nil {
		return err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	reason, err := io.ReadAll(answer.Body)
	return errors.Join(fmt.Errorf("%s: %s", answer.Status, reason), err)
}

// members returns the nodes that are not vacant.
func (c *cluster) members() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.isMember() })
}

// serving returns when each member among the nodes answers.
func (c *cluster) serving(ctx context.Context, nodes []*node) error {
	for _, n := range nodes {
		if !n.isMember() {
			continue
		}
		if err := c.await(ctx, n, "SELECT 1"); err != nil {
			return err
		}
	}
	return nil
}

// await returns when a node has answered a query.
func (c *cluster) await(ctx context.Context, n *node, query string) error {
	for {
		err := c.ask(ctx, n, query)
		if err == nil {
			return nil
		}
		if pause(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("node %s does not serve: %w; the end of its log:\n%s", n.name, err, launch.Tail(n.log))
		}
	}
}

func (c *cluster) ask(ctx context.Context, n *node, query string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := c.connect(ctx, n.number, nil)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, query)
	return errors.Join(err, conn.Close(ctx))
}

// Close kills all nodes. The data of plain directories stays.
func (c *cluster) Close() error {
	var errs []error
	for _, n := range c.nodes {
		n.retire()
	}
	for _, n := range c.nodes {
		errs = append(errs, n.disk.Close())
	}
	if c.store != nil {
		errs = append(errs, c.store.Close())
	}
	if c.network != nil {
		errs = append(errs, c.network.Close())
	}
	if c.ports != nil {
		errs = append(errs, c.ports.Close())
	}
	return errors.Join(errs...)
}

// keep ends all nodes, and copies the data of disks in memory to normal directories.
func (c *cluster) keep() error {
	var errs []error
	for _, n := range c.nodes {
		n.retire()
		if n.disk.medium != plainDirectory {
			errs = append(errs, n.disk.copyTo(filepath.Join(c.cfg.dir, "kept", n.name)))
		}
	}
	return errors.Join(errs...)
}

// pause waits for d. It returns an error if ctx ends before that.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
