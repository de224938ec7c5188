package session

import (
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/control/overdraft"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/relay"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgcatalog"
)

// cachedTexts limits the cache of parsed texts, which all sessions share.
const cachedTexts = 4096

// Node is what all sessions of a server share. Its fields never change after NewNode, and any goroutine may use them.
//
// A Node does not hand out its Config, which also decides who may log in, and where the node listens. A statement gets
// the services that it works with from Cluster, and the node's limits and counters from the other methods.
type Node struct {
	*failure.Explainer
	cfg       Config
	sessions  Sessions
	cluster   *cluster.View
	cache     *sql.Cache
	started   time.Time
	settings  *settings.Table
	memory    *memory.Limit // the limit for all statements together
	turns     *turn.Scheduler
	scans     pgcatalog.ScanCounts
	shares    roleShares
	relays    *relay.Proxy
	activity  *activity.Cluster
	overdraft *overdraft.Ledger
	access    *access.Node
	reading   *reading.Node
	watchers  claimWatchers
	pauses    pauses

	slowAppends chan struct{} // see Meter.appended
}

// Sessions is the server's list of sessions. Any goroutine may call it.
type Sessions interface {
	activity.Local
	// RunningTimes supplies health.Load.Running.
	RunningTimes() map[rights.OID]time.Duration
	// IsStopping reports whether the server has begun to shut down.
	IsStopping() bool
}

// NewNode fills in the defaults of c, and keeps a copy of it. The parameter grammar lists the statements that package
// sql does not know by itself.
func NewNode(c *Config, sessions Sessions, grammar []sql.Syntax) (*Node, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	if err := sql.CheckStack(); err != nil {
		return nil, err
	}
	n := &Node{
		Explainer: failure.NewExplainer(c.Catalog, c.Engine, c.Node, c.Alive),
		cfg:       *c, sessions: sessions, started: time.Now(), memory: memory.NewLimit(c.QueryMemory, c.MessageMemory),
		turns:     turn.NewScheduler(c.Processors, c.Engine.Appending),
		overdraft: newOverdraft(*c),
	}
	n.memory.Padding = c.HeapPadding
	n.cluster = &cluster.View{
		Catalog: c.Catalog, Remote: c.Remote, Quotas: c.Quotas, Engine: c.Engine, Archive: c.Archive,
		Node: c.Node, Database: c.Database, Alive: c.Alive, ForTests: c.ForTests, Sequencer: c.Sequencer, Purger: c.Purger,
		Keys: c.Keys, WithoutCertificates: c.Certificates == nil,
	}
	n.cluster.Dispatch = &dispatch.Service{Catalog: c.Catalog, Engine: c.Engine, Sequencer: c.Sequencer}
	n.cluster.Usage = &usage.Cluster{Self: c.Node, Local: usage.NewLedger(), Peers: c.Peers}
	n.cluster.Indexes = openIndexes(n)
	c.Quotas.MeasureIndexes(n.cluster.Indexes.Sizes)
	n.access, n.reading = access.NewNode(n.cfg.Catalog), newReadingNode(n)
	n.cluster.Health = health.NewChecker(health.Config{
		Catalog: c.Catalog, Engine: c.Engine, Peers: c.Peers, Node: c.Node, Alive: c.Alive,
		Certificates: c.Certificates, Sessions: c.Metrics.Sessions.Load, SessionsLimit: int64(c.MaxConnections),
		FoundsAlone: c.FoundsAlone, TestNode: c.ForTests && !c.Loopback, Archive: &c.Archive.Findings, Queues: n.cluster.Dispatch,
		AcceptsInsecure: c.AcceptInsecure, AdmitsLocalWalle: c.AdmitLocalWalle, Unwritable: c.Keys.Unwritable,
		Quotas: c.Quotas, Load: health.Load{Demands: n.turns.Demands, Totals: n.cluster.Usage.Local.Totals, Running: sessions.RunningTimes},
	})
	n.cluster.History = &metrics.History{Node: c.Node, Peers: c.Peers}
	n.slowAppends = make(chan struct{}, maxSlowAppends)
	n.scans.Exists = func(oid pgcatalog.OID) bool {
		_, ok := streamOfOID(c.Catalog.Snapshot(), oid)
		return ok
	}
	n.activity = &activity.Cluster{Self: c.Node, Local: sessions, Peers: c.Peers}
	n.relays = relay.New(relay.Config{Remote: c.Remote, Certificates: c.Certificates, AcceptInsecure: c.AcceptInsecure})
	n.cache = sql.NewCache(sql.CacheLimits{Entries: cachedTexts, Bytes: c.CacheBytes}, grammar...)
	n.shares.byRole = make(map[rights.OID]*roleShare)
	peers := n.memory.NewRole(func() memory.Quota { return memory.Quota{Bytes: -1} })
	c.Engine.LendToPeers(&pageLender{peers.NewAccount(), memory.Serve})
	n.settings = settings.NewTable(settings.Node{Name: c.Node, Version: c.Version, DataDirectory: c.DataDirectory,
		Address: c.Address, TLS: c.Certificates != nil, MaxConnections: c.MaxConnections, Reserved: c.Reserved,
		SlowStatement: c.SlowStatement, Cluster: c.Catalog.Number()})
	return n, nil
}

func (n *Node) Metrics() *metrics.Meters    { return n.cfg.Metrics }
func (n *Node) Cluster() *cluster.View      { return n.cluster }
func (n *Node) Cache() *sql.Cache           { return n.cache }
func (n *Node) Memory() *memory.Limit       { return n.memory }
func (n *Node) Turns() *turn.Scheduler      { return n.turns }
func (n *Node) Relays() *relay.Proxy        { return n.relays }
func (n *Node) Activity() *activity.Cluster { return n.activity }

// WatchPauses detects periods in which the whole process has not run. It returns when stop is closed.
func (n *Node) WatchPauses(stop <-chan struct{}) { n.pauses.watch(stop) }
