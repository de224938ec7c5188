package pgfront_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/control"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/query/tempfile"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// served is a cluster of nodes that answer clients: in memory inside a testing/synctest bubble, otherwise on loopback.
// A test that calls pgx's CopyFrom stays outside, because that waits on a mutex, which stops the clock of a bubble.
type served struct {
	t        testing.TB
	nodes    *enginetest.Cluster
	catalogs []*catalog.Catalog
	servers  []*pgfront.Server
	addrs    []string
	options  []func(*pgfront.Config)

	alive       func(replication.NodeID) bool // as in catalog.Config
	repairAfter time.Duration
	regions     map[string]string    // by the names of the nodes
	newest      state.ClusterVersion // that the nodes announce
	archive     archive.Store        // nil if the cluster never gets one
}

// serve starts n nodes. They end with the test.
func serve(t testing.TB, n int, options ...func(*pgfront.Config)) *served {
	return serveNodes(t, enginetest.New(t, n), options...)
}

func serveNodes(t testing.TB, nodes *enginetest.Cluster, options ...func(*pgfront.Config)) *served {
	s := &served{t: t, nodes: nodes, options: options}
	founders := foundersOf(nodes)
	for _, node := range s.nodes.Nodes {
		s.open(node, founders)
	}
	return s
}

func foundersOf(nodes *enginetest.Cluster) (founders []state.Node) {
	for _, node := range nodes.Nodes {
		founders = append(founders, state.Node{ID: node.Peer.ID, Name: node.Peer.Name})
	}
	return founders
}

// open starts a node of a cluster.
func (s *served) open(node *enginetest.Node, founders []state.Node) {
	t := s.t
	c, err := catalog.Open(catalog.Config{
		Engine: node.Engine, Meta: node.Store, Peers: node.Net, Founders: founders, Random: rand.Uint64,
		Alive: s.alive, RepairAfter: s.repairAfter,
		Self: state.Node{ID: node.Peer.ID, Name: node.Peer.Name, PeerAddr: node.Peer.Addr, SQLAddr: "here", Version: "test",
			Newest: s.newest, Region: s.regions[node.Peer.Name]},
		OnFatal: func(err error) {
			if engine.KindOf(err) != engine.KindShuttingDown { // a test that stops a node closes the engine first
				t.Errorf("catalog of %s: %v", node.Peer.Name, err)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Register(node.Calls)
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Errorf("close the catalog of %s: %v", node.Peer.Name, err)
		}
	})
	config := control.Config{Catalog: c, Engine: node.Engine, Meta: node.Store, Self: node.Peer.ID, Random: rand.Uint64, Alive: s.alive}
	service := s.openArchive(c, node)
	if s.archive != nil {
		config.Archive = service
	}
	jobs, err := control.Start(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(jobs.Close)
	s.listen(c, jobs, service, node)
}

func (s *served) openArchive(c *catalog.Catalog, node *enginetest.Node) *archive.Service {
	service := archive.Open(archive.Config{
		Catalog: c, Engine: node.Engine, Meta: node.Store, Self: node.Peer.ID, Site: timeline.Site{Home: node.Peer.Name},
		Peers: node.Net, Random: rand.Uint64, Logger: slog.New(slog.DiscardHandler),
		Alive: func(replication.NodeID) bool { return true },
		Open:  func(context.Context, state.Location) (archive.Store, error) { return s.archive, nil },
	})
	service.Register(node.Calls)
	s.t.Cleanup(service.Close)
	return service
}

func (s *served) listen(c *catalog.Catalog, jobs *control.Jobs, service *archive.Service, node *enginetest.Node) {
	t := s.t
	config := pgfront.Config{Catalog: c, Remote: jobs.Remote, Quotas: jobs.Quotas, Engine: node.Engine, Peers: node.Net, Node: node.Peer.Name, Version: "test", MaxConnections: 20, ReleaseTimeout: time.Second}
	config.Temp = tempfile.NewSpace(t.TempDir(), func() (int64, error) { return 1 << 30, nil })
	if os.Getenv("WALLE_TEST_LOG") != "" {
		config.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	log := slog.New(slog.DiscardHandler)
	config.Archive = service
	index := keys.Open(keys.Config{Self: node.Peer.ID, Engine: node.Engine, Storage: node.Store,
		Dir: segment.Disk(t.TempDir()), Logger: log}, c)
	index.Register(node.Calls)
	t.Cleanup(index.Close)
	config.Keys = index
	config.Sequencer = sequencer.Open(sequencer.Config{
		Self: node.Peer.ID, Engine: node.Engine, Catalog: c, Keys: index, Dispatch: dispatch.Start,
		Peers: node.Net, Random: rand.Uint64, Logger: log})
	node.ServePipes(config.Sequencer.Serve)
	t.Cleanup(config.Sequencer.Close)
	config.Purger = purge.Start(purge.Config{
		Self: node.Peer.ID, Catalog: c, Engine: node.Engine, Store: node.Store, Keys: index, Peers: node.Net,
		Dispatch: &dispatch.Service{Catalog: c, Engine: node.Engine, Sequencer: config.Sequencer},
		Alive:    func(replication.NodeID) bool { return true }, Random: rand.Uint64, Logger: log})
	config.Purger.Register(node.Calls)
	t.Cleanup(config.Purger.Close)
	for _, o := range s.options {
		o(&config)
	}
	front, err := pgfront.New(config)
	if err != nil {
		t.Fatal(err)
	}
	front.Activity().Register(node.Calls)
	front.Cluster().Usage.Register(node.Calls)
	l, err := s.newListener()
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- front.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := front.Shutdown(ctx); err != nil {
			t.Errorf("shut down %s: %v", node.Peer.Name, err)
		}
		if err := <-ended; err != nil {
			t.Errorf("serve %s: %v", node.Peer.Name, err)
		}
	})
	s.catalogs, s.servers, s.addrs = append(s.catalogs, c), append(s.servers, front), append(s.addrs, l.Addr().String())
}

// dsn names a node, from 0.
func (s *served) dsn(node int) string {
	return fmt.Sprintf("postgres://app@%s/walle?sslmode=disable", s.addrs[node])
}

// newListener listens at an address that the certificates of nodes name.
func (s *served) newListener() (net.Listener, error) {
	if network := s.nodes.Network; network != nil {
		return network.Listen(fmt.Sprintf("127.0.0.1:%d", len(s.addrs)+1))
	}
	return net.Listen("tcp", "127.0.0.1:0")
}

// dial opens a session, which the caller closes.
func (s *served) dial(dsn string, options ...func(*pgx.ConnConfig)) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	if network := s.nodes.Network; network != nil {
		config.DialFunc = func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
	}
	for _, o := range options {
		o(config)
	}
	return pgx.ConnectConfig(context.Background(), config)
}

// connect opens a session, which ends with the test.
func (s *served) connect(node int, options ...func(*pgx.ConnConfig)) *pgx.Conn {
	s.t.Helper()
	conn, err := s.dial(s.dsn(node), options...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// rawConn returns the connection of a session, for a test that reads it directly. The test must write directly too:
// after a slow write, pgx reads in the background, and would take a part of the answer.
func rawConn(t testing.TB, conn *pgx.Conn) net.Conn {
	t.Helper()
	if err := conn.PgConn().SyncConn(t.Context()); err != nil {
		t.Fatal(err)
	}
	return conn.PgConn().Conn()
}

func exec(t testing.TB, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, text := range statements {
		if _, err := conn.Exec(context.Background(), text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
}
