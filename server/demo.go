package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/internal/plural"
)

// Demo is a cluster on loopback in one process.
type Demo struct {
	Data    string // the parent of the nodes' data directories
	Archive string // the directory of the archive; "" leaves the archive as it is
	Nodes   int
	SQLPort int // the first node's SQL port
	Version string
	Log     *slog.Logger
	Out     io.Writer // for messages to the user
	// Console, unless nil, starts a console when the nodes are ready. It returns the console's URL, and a function
	// that stops the console.
	Console func(context.Context, *DemoNodes) (link string, stop func(), err error)
}

const (
	demoNodesMost = 9
	DemoPortStep  = 10 // the distance from one node's SQL port to the next node's
	// demoMinFree is the demo's --min-free. It is below a node's default, so that the demo needs little free disk
	// space.
	demoMinFree = 128 << 20
	// demoDrain is the demo's --drain-time. It is below a node's default, so that a demo ends quickly.
	demoDrain = time.Second
)

// Run runs the cluster until ctx ends or a node's storage fails.
func (d *Demo) Run(ctx context.Context) error {
	limit := time.Duration(d.Nodes)*demoDrain + stopGrace // the nodes stop one after another
	return stopWithin(ctx, limit, d.Log, func() error { return d.run(ctx) })
}

func (d *Demo) run(ctx context.Context) error {
	if d.Nodes < 1 || d.Nodes > demoNodesMost {
		return fmt.Errorf("--nodes %d: from 1 to %d", d.Nodes, demoNodesMost)
	}
	if last := d.SQLPort + (d.Nodes-1)*DemoPortStep + 1; d.SQLPort < 1 || last > 65535 {
		return fmt.Errorf("--sql-port %d: the ports up to %d are needed", d.SQLPort, last)
	}
	if strings.Contains(d.Archive, "://") {
		return errors.New("--archive takes a directory. For a bucket, use ALTER CLUSTER SET (archive = …)")
	}
	start := time.Now()
	fmt.Fprintf(d.Out, "walle %s: %s, data in %s\n", d.Version, plural.Count(d.Nodes, "node", "nodes"), d.Data)
	if err := d.checkNodes(); err != nil {
		return err
	}
	servers, err := d.servers()
	if err != nil {
		return err
	}
	nodes := newDemoNodes(d, servers)
	defer limitMemory(servers[0].memory, d.Log)()
	err = d.open(ctx, servers)
	if err == nil {
		err = d.serve(ctx, nodes, start)
	}
	fmt.Fprintln(d.Out, "stopping")
	return nodes.closeAfter(ctx, err)
}

// serve tells the user how to connect, and waits for the end.
func (d *Demo) serve(ctx context.Context, nodes *DemoNodes, start time.Time) error {
	console := ""
	if d.Console != nil {
		if link, stop, err := d.Console(ctx, nodes); err != nil { // the demo is useful without a console
			console = fmt.Sprintf("There is no console: %v\n\n", err)
		} else {
			defer stop()
			console = "Open the console, where you can stop a node (the link works once):\n\n    " + link + "\n\n"
		}
	}
	fmt.Fprintf(d.Out, `ready after %v; end it with Ctrl-C

%sConnect with

    psql "postgres://walle@%s/walle"

and try

    -- A stream has one writer at a time: the session that has claimed it.
    CREATE STREAM IF NOT EXISTS messages (sender text, body text) WITH (service = 'chat');
    SET walle_client.service = 'chat';  -- only this service may claim or trim the stream
    CLAIM STREAM messages;
    INSERT INTO messages VALUES ('anna', 'hello');
    SELECT * FROM messages;

    -- A shared stream takes appends from every session.
    CREATE STREAM IF NOT EXISTS visits (page text) WITH (writers = 'any');
    INSERT INTO visits VALUES ('/home'), ('/pricing');

    -- A consumer keeps a reader's position.
    CREATE CONSUMER IF NOT EXISTS stats ON visits;
    CLAIM CONSUMER stats;
    SELECT entry_id, page FROM visits WHERE entry_id = 1;
    ACK CONSUMER stats TO 1;
    SELECT name, entry_id, lag FROM walle.consumers;

`, time.Since(start).Round(time.Millisecond), console, nodes.Addresses()[0])
	return nodes.wait(ctx)
}

// checkNodes returns an error if the existing data belong to a demo with a different number of nodes. It runs before
// any new data directory is created.
func (d *Demo) checkNodes() error {
	var formed []string
	for i := range demoNodesMost {
		dir := d.dir(i)
		// Errors are reported later, when the node opens the directory.
		if id, err := datadir.Inspect(nil, dir); err == nil && id.Formed() {
			formed = append(formed, dir)
		}
	}
	if len(formed) == 0 || len(formed) == d.Nodes {
		return nil
	}
	// The first start may have been interrupted before all nodes had joined the cluster, so count the stored founders.
	s, err := store.Open(store.Config{Dir: formed[0], ReadOnly: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	founders, err := readFounders(s)
	if err == nil && len(founders) != d.Nodes {
		err = fmt.Errorf("--nodes %d: the data in %s is of %s; give --nodes %d, or another --data",
			d.Nodes, d.Data, plural.Count(len(founders), "node", "nodes"), len(founders))
	}
	return errors.Join(err, s.Close())
}

// dir returns the data directory of a node, counted from 0.
func (d *Demo) dir(i int) string { return filepath.Join(d.Data, demoNode(i)) }

func demoNode(i int) string { return fmt.Sprintf("n%d", i+1) }

// servers returns the nodes, each with the addresses of the others.
func (d *Demo) servers() ([]*server, error) {
	var cluster []Member
	for i := range d.Nodes {
		addr, err := freeAddr(d.SQLPort + i*DemoPortStep + 1)
		if err != nil {
			return nil, err
		}
		cluster = append(cluster, Member{Name: demoNode(i), Addr: addr})
	}
	var servers []*server
	for i, m := range cluster {
		cfg := Config{
			Version: d.Version, Node: m.Name, Data: d.dir(i), Cluster: cluster,
			SQL: fmt.Sprintf("127.0.0.1:%d", d.SQLPort+i*DemoPortStep), Peer: m.Addr,
			Files: openFiles() / d.Nodes, Nodes: d.Nodes, Scrub: DefaultScrubRate, MinFree: demoMinFree, Drain: demoDrain,
		}
		if d.Nodes == 1 { // without --cluster, the node starts without the wait in awaitDispute
			cfg.Node, cfg.Cluster = "", nil
		}
		if err := cfg.Validate(); err != nil {
			return nil, err
		}
		servers = append(servers, newServer(cfg, d.Log.With("node", m.Name)))
	}
	return servers, nil
}

// freeAddr returns a loopback address with the given port, or with any free port if that one is taken. The nodes of a
// demo find each other whatever their ports are.
func freeAddr(port int) (string, error) {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		if l, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return "", err
		}
	}
	return l.Addr().String(), l.Close()
}

// open starts all nodes at the same time, since they wait for each other, and returns once
// each knows all others.
func (d *Demo) open(ctx context.Context, servers []*server) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opened := make(chan error, len(servers))
	for _, s := range servers {
		go func() {
			err := s.open(ctx)
			if err != nil {
				cancel() // stop the other nodes, which are waiting for this one
			}
			opened <- err
		}()
	}
	var first error
	for range servers {
		if err := <-opened; first == nil || errors.Is(first, context.Canceled) {
			first = err
		}
	}
	if first != nil {
		return first
	}
	for _, s := range servers {
		if err := s.announcedWithin(ctx, time.Minute); err != nil {
			return err
		}
		fmt.Fprintf(d.Out, "  %s serves SQL on %s\n", s.self.Name, s.sqlAddr())
	}
	if d.Archive != "" {
		if err := d.setArchive(ctx, servers[0]); err != nil {
			return fmt.Errorf("--archive %s: %w", d.Archive, err)
		}
	}
	return nil
}
