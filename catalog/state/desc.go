package state

import (
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// Desc is the catalog's description of one stream: its name, its options and columns, who may use it, and which nodes
// hold its replicas. A table is a stream with a Schema, and the log of a consumer is a stream with a Consumer, so
// both are described by a Desc too. Many fields are zero for most streams, and record some operation in progress,
// such as a move or a recovery. Phase summarizes those.
//
// A stream is identified by its ID, which is never reused. The Name is only a label, which can move: after DROP
// STREAM orders and CREATE STREAM orders, the name refers to another stream. That is why a change carries both the id
// and the name by which its statement found the stream.
//
// A stored Desc is never changed in place, and neither is anything that it points to, because snapshots share it
// without locks. The fold changes a stream by copying the Desc, replacing fields in the copy, and storing the copy.
// So a Desc that a caller holds stays consistent, but may be outdated.
type Desc struct {
	ID     replication.StreamID
	Name   string // "" while the stream is nameless: see IsNameless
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
	Pinned      bool     // a statement has named the members, so they do not move for balance
	Regions     []string // where the replicas may be; empty means anywhere
	PendingMove PendingMove
	Restoring   bool // the stream is being restored, and takes no appends yet: see restore.go
	Recovery    Recovery
	Backfill    Backfill
	Recovering  Recovering
	Access      rights.Access // the stream's owner and grants
	Schema      *Schema       // nil for a stream of bytes
	Indexes     Indexes       // the indexes from CREATE INDEX, and those of further keys
	Shared      bool          // any session may append, through package sequencer, and none can claim it
	Consumer    *Consumer     // nil unless the stream is the log of a consumer
	Archived    *Archived     // nil unless the stream is archived, or ever was
	Rewinds     []Rewind      // one for each recovery of the stream, oldest first

	// Pins has the named members of a Pinned stream, while another node stands in for one of them: see pins.go.
	Pins    []replication.NodeID
	Follows Follows // zero unless the stream is the log of a consumer

	FormerColumns []FormerColumn // nil unless the stream is Shared
	Fences        Fences         // empty unless the stream is Shared
	Counted       Counted        // zero unless the Schema has a Counter
	Awaited       []string       // as in Inheritance, without the consumers that have been created since

	// FormerRetention has the value of each limit before its latest change: NoLimit if the stream had none, and zero
	// if the limit has never changed. CREATE OR ALTER uses this field to recognize an outdated definition. From
	// Version9 to Version13, each ALTER of the stream copied the present limits here.
	FormerRetention Retention

	// Redefined is the catalog version of the stream's last change that was marked as pending (pending_change.go), or
	// 0.
	Redefined replication.EntryID

	Mark Mark // zero unless a prepared commit is creating or changing the stream
}

// Node describes a node of the cluster.
type Node struct {
	ID       replication.NodeID
	Name     string
	PeerAddr string // the address at which other nodes reach it
	SQLAddr  string // the address at which clients reach it
	Version  string // version of its program
	Region   string // its location; "" if the operator has given none
	Zone     string // a part of the region that may fail as a whole
	Host     string // the operator's name for the machine; usually "", so use HostName
	// Newest is the newest cluster version that the node supports; 0 if the node has not announced one.
	Newest ClusterVersion
	// Holds says that the node's program supports versions above Newest, but the operator is holding the cluster
	// version down.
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
