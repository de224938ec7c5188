package session

import (
	"errors"
	"log/slog"
	"runtime"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/query/tempfile"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Config configures a server and its sessions. Catalog, Remote, Quotas, Engine, Archive, Peers, Node and Version are
// required.
type Config struct {
	Catalog *catalog.Catalog
	Remote  *remote.Clusters
	Purger  *purge.Purger
	Quotas  *quota.Keeper
	Engine  *engine.Engine
	Archive *archive.Service
	Keys    *keys.Index // nil: look-ups by key scan
	// Sequencer appends to shared streams.
	Sequencer *sequencer.Service
	Node      string // this node's name
	Version   string // of this program

	// These decide who may log in: see login.Config.
	Certificates                                  *certs.Directory // nil without TLS
	AcceptInsecure, AdmitLocalWalle, SetsPassword bool

	// Alive reports whether a node is this one or connected to it, for
	// walle.nodes. Nil: all are.
	Alive func(replication.NodeID) bool
	// IsCutOff reports whether this node reaches no majority at all: see package cutoff. Nil: never.
	IsCutOff func() bool

	Peers catalog.Peers // calls other nodes about their sessions

	Metrics *metrics.Meters // nil: the server has its own

	Audit bool // writes the audit trail to Logger
	// SlowStatement is the default of log_min_duration_statement; 0 logs nothing.
	SlowStatement time.Duration

	DataDirectory string // for SHOW data_directory
	Address       string // where clients connect; SHOW port reports its port

	Database       string        // the cluster's name to clients; "": walle
	MaxConnections int           // 0: 2000
	Reserved       int           // how many of MaxConnections are kept for superusers
	StartupTimeout time.Duration // for a client to send its user name; 0: 1 min
	QueryMemory    int64         // heap size in bytes above which statements that buffer rows fail; 0 means 2 GiB
	HeapPadding    int64         // heap bytes that use no real memory, and do not count toward QueryMemory
	// Processors is how many processors statements and appends share; 0 means all that the process may use.
	Processors     float64
	MessageMemory  int64           // bytes that large messages can always borrow; 0 is half of QueryMemory
	CacheBytes     int             // limit of the cache of parsed texts, and of a statement whose plan is cached; 0 is 64 MiB
	Temp           *tempfile.Space // where statements spill when memory is short; if nil, they fail with 53200
	ReleaseTimeout time.Duration   // for giving back the streams of a session that ends; 0: 5 s
	Logger         *slog.Logger

	// NoteSockets is told by how many bytes the memory of the sockets has grown or shrunk. It may be nil.
	NoteSockets func(more int64)

	FoundsAlone bool // see health.Config
	ForTests    bool // see cluster.View
	Loopback    bool // only this machine can reach the node
}

func (c *Config) complete() error {
	if c.Catalog == nil || c.Remote == nil || c.Quotas == nil || c.Engine == nil || c.Archive == nil || c.Peers == nil || c.Node == "" || c.Version == "" {
		return errors.New("pgfront: Catalog, Remote, Quotas, Engine, Peers, Node and Version are required")
	}
	if c.Database == "" {
		c.Database = "walle"
	}
	if c.MaxConnections == 0 {
		c.MaxConnections = 2000
	}
	if c.StartupTimeout == 0 {
		c.StartupTimeout = time.Minute
	}
	if c.QueryMemory == 0 {
		c.QueryMemory = 2 << 30
	}
	if c.Processors == 0 {
		c.Processors = float64(runtime.GOMAXPROCS(0))
	}
	if c.MessageMemory == 0 {
		c.MessageMemory = c.QueryMemory / 2
	}
	if c.CacheBytes == 0 {
		c.CacheBytes = 64 << 20
	}
	if c.ReleaseTimeout == 0 {
		c.ReleaseTimeout = 5 * time.Second
	}
	if c.Alive == nil {
		c.Alive = func(replication.NodeID) bool { return true }
	}
	if c.IsCutOff == nil {
		c.IsCutOff = func() bool { return false }
	}
	if c.Metrics == nil {
		c.Metrics = metrics.New()
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

// UnsentCap returns how many unsent bytes may wait in the socket of a reading client. It is 32 KiB on the smallest
// node.
func (c *Config) UnsentCap() int { return int(min(max(c.QueryMemory>>13, 32<<10), 4<<20)) }
