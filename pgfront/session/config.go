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
	Keys    *keys.Index // if nil, a look-up by key scans the stream
	// Sequencer appends to shared streams.
	Sequencer *sequencer.Service
	Node      string // this node's name
	Version   string // of this program

	// The following fields decide who may log in: see login.Config.
	Certificates                                  *certs.Directory // nil without TLS
	AcceptInsecure, AdmitLocalWalle, SetsPassword bool

	// Alive reports whether a node is this one or connected to it, for walle.nodes. If it is nil, all nodes count as
	// alive.
	Alive func(replication.NodeID) bool
	// IsCutOff reports whether this node reaches no majority at all: see package cutoff. If it is nil, the node never
	// counts as cut off.
	IsCutOff func() bool

	Peers catalog.Peers // calls other nodes about their sessions

	Metrics *metrics.Meters // if nil, the server creates its own meters

	Audit bool // writes the audit trail to Logger
	// SlowStatement is the default of log_min_duration_statement; 0 logs nothing.
	SlowStatement time.Duration

	DataDirectory string // for SHOW data_directory
	Address       string // where clients connect; SHOW port reports its port

	Database       string        // the name by which clients know the cluster; "" means walle
	MaxConnections int           // 0 means 2000
	Reserved       int           // how many of MaxConnections are kept for superusers
	StartupTimeout time.Duration // how long a client may take to send its user name; 0 means 1 min
	QueryMemory    int64         // heap size in bytes above which statements that buffer rows fail; 0 means 2 GiB
	HeapPadding    int64         // heap bytes that use no real memory, and do not count toward QueryMemory
	// Processors is how many processors statements and appends share; 0 means all that the process may use.
	Processors    float64
	MessageMemory int64 // bytes that large messages can always borrow; 0 is half of QueryMemory
	// Limits the size of the cache of parsed texts, and the size of a statement whose plan is cached; 0 means 64 MiB.
	CacheBytes     int
	Temp           *tempfile.Space // where statements spill when memory is short; if nil, they fail with 53200
	ReleaseTimeout time.Duration   // how long an ending session may take to release its claims; 0 means 5 s
	Logger         *slog.Logger

	// NoteSockets is called with the number of bytes by which the sockets' memory has grown or shrunk. It may be nil.
	NoteSockets func(more int64)

	FoundsAlone bool // see health.Config
	ForTests    bool // see cluster.View
	Loopback    bool // only this machine can reach the node
}

func (c *Config) complete() error {
	if c.Catalog == nil || c.Remote == nil || c.Quotas == nil || c.Engine == nil || c.Archive == nil || c.Peers == nil || c.Node == "" || c.Version == "" {
		return errors.New("pgfront: Catalog, Remote, Quotas, Engine, Archive, Peers, Node and Version are required")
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
