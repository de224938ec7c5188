package state

import (
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// Desc describes a stream. It is never changed in place.
type Desc struct {
	ID     replication.StreamID
	Name   string // "" while it IsNameless
	Config replication.Configuration
	Options
	CreatedAt time.Time
	// FormerLease is the longest lease that was replaced by a shorter option or recorded by LeaseNoted. LeaseWait is
	// true while claims have to wait after a recovery. See lease_wait.go.
	FormerLease time.Duration
	LeaseWait   bool
	// Named is the version of the change that gave the stream its name; 0 if that was
	// before this node's start.
	Named       replication.EntryID
	Pinned      bool     // a statement has named the members: they do not move for balance
	Regions     []string // where the replicas may be; none: everywhere
	PendingMove PendingMove
	Restoring   bool // it takes no appends yet: see restore.go
	Recovery    Recovery
	Backfill    Backfill
	Recovering  Recovering
	Access      rights.Access // who may do what with it
	Schema      *Schema       // nil for a stream of bytes
	Indexes     Indexes       // those of CREATE INDEX
	Shared      bool          // every session may append, through package sequencer; none can claim it
	Consumer    *Consumer     // nil unless it is the log of a consumer
	Archived    *Archived     // nil unless it is archived, or has ever been
	Rewinds     []Rewind      // of its recoveries, the oldest first

	Pins    []replication.NodeID // the named members of a Pinned stream, while one of them has a stand-in: see pins.go
	Follows Follows              // zero unless it is the log of a consumer

	FormerColumns []FormerColumn // nil unless it is Shared
	Fences        Fences         // empty unless it is Shared
	Counted       Counted        // zero unless its Schema has a Counter
	Awaited       []string       // as in Inheritance, without the consumers that have been created since

	// FormerRetention has the value of each limit before its latest change: NoLimit if the stream had none, and zero if the
	// limit has never changed. CREATE OR ALTER recognizes an older definition by it. From Version9 to Version13, each
	// ALTER of the stream copied the present limits here.
	FormerRetention Retention

	// Redefined is the version of its last change that was marked as pending (pending_change.go); 0 if none was.
	Redefined replication.EntryID

	Mark Mark // zero unless a prepared commit is creating or changing it: see prepared.go
}

// Node describes a node of the cluster.
type Node struct {
	ID       replication.NodeID
	Name     string
	PeerAddr string // where other nodes reach it
	SQLAddr  string // where clients reach it
	Version  string // version of its program
	Region   string // its location; "" if the operator has given none
	Zone     string // the part of its region that may fail as a whole
	Host     string // the name that the operator gave its machine; usually "", so use HostName
	// Newest is the newest cluster version that its program supports; 0 if it has not
	// announced one.
	Newest ClusterVersion
	// Holds says that its program supports more than Newest, but the operator keeps the cluster's version down.
	Holds bool
}

// Limits of a stream's options.
const (
	LeaseDefault = 10 * time.Second
	LeaseShared  = time.Second // the default of a shared stream: appends pause this long if its sequencer dies
	LeaseMin     = 100 * time.Millisecond
	LeaseMax     = time.Hour

	// NameMax is the maximum length of a stream's name in bytes, the same as in
	// PostgreSQL.
	NameMax = 63
)
