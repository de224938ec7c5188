package state

import (
	"cmp"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// RequestID is a random number that identifies one request for a change. It lets the fold apply the change only once,
// even if a retry has appended it twice.
type RequestID uint64

// Change is the content of one entry of the system stream. Each kind of change is a struct that implements this
// interface. A Change is only a request: Fold.Apply decides whether it takes effect.
type Change interface {
	kind() byte
	format(*coder)
}

// NodeAnnounced gives a node's addresses and versions. It adds the node if its identity is
// new.
type NodeAnnounced struct{ Node Node }

// StreamCreated creates a stream. The stream's id is derived from the entry's id: see ids.go.
type StreamCreated struct {
	Name    string
	Members []replication.NodeID
	Options
	Pinned   bool       // as in Desc
	Regions  []string   // as in Desc
	Follows  Follows    // as in Desc
	Replicas int        // the wanted number of replicas, if there are too few nodes for them now; otherwise 0
	Owner    rights.OID // 0 is rights.Bootstrap
	Schema   *Schema    // as in Desc
	Shared   bool       // as in Desc
	Consumer *Consumer  // as in Desc, but the fold sets its StartID
	Reads    string     // as in CreateRequest
}

func (c *StreamCreated) ref() Ref { return Ref{Name: c.Name, Consumer: c.Consumer != nil} }

func (c *StreamCreated) owner() rights.OID { return cmp.Or(c.Owner, rights.Bootstrap) }

// StreamDropped is a tombstone: the members delete their replicas. It has no effect if the
// stream has another name by then, because the statement meant the stream with that name.
type StreamDropped struct {
	ID    replication.StreamID
	Named string // the stream's name; "" matches any name, in entries from before VersionNames
	// Cascade drops the stream's consumers too. Without it, the change has no effect if there are any.
	Cascade bool
	Commit  CommitID // the prepared commit that this change publishes, or 0
}

// StreamAltered changes a stream's name or options. It has no effect if the stream no
// longer has the name by which the statement found it.
type StreamAltered struct {
	ID   replication.StreamID
	Name string // the new name; "" keeps the old one
	Options
	Named   string        // as in StreamDropped
	Place   *PlaceAltered // nil leaves the replicas where they are
	Hold    Switch        // only for a consumer
	Retries Retries       // only for a consumer with Workers
	Flow    Flow          // only for a consumer with Workers
	Confirm bool          // for a consumer with Workers: clear Unconfirmed
	Commit  CommitID      // as in StreamDropped
	// KeepsNames says that the key and the counter of a table do not follow its new Name. It needs Version14.
	KeepsNames bool
}

// onlyMoves reports whether c leaves the name and the options as they are.
func (c *StreamAltered) onlyMoves() bool {
	return *c == StreamAltered{ID: c.ID, Named: c.Named, Place: c.Place, Commit: c.Commit}
}

// PlaceAltered changes where the replicas of a stream are. The whole change has no effect unless the
// stream's configuration has number From.
type PlaceAltered struct {
	From    replication.ConfigNumber
	Members []replication.NodeID // nil keeps the current members
	Pinned  bool                 // as in Desc
	Regions []string             // as in Desc
	Follows Follows              // as in Desc
	// Replicas is how many replicas the stream should have, even if the move is reverted. It is stored from Version6
	// on.
	Replicas int
}

// The numbers of the kinds are part of the format: never change or reuse one.
func (*NodeAnnounced) kind() byte    { return 1 }
func (*StreamCreated) kind() byte    { return 2 }
func (*StreamDropped) kind() byte    { return 3 }
func (*StreamAltered) kind() byte    { return 4 }
func (*StreamMoved) kind() byte      { return 5 }
func (*NodeChanged) kind() byte      { return 6 }
func (*StreamRecovered) kind() byte  { return 7 }
func (*StreamRestored) kind() byte   { return 9 }
func (*ClusterRecovered) kind() byte { return 10 }
func (*RightsChanged) kind() byte    { return 11 }
func (*VersionRaised) kind() byte    { return 12 }
func (*SystemSized) kind() byte      { return 13 }
func (*StreamBackfilled) kind() byte { return 14 }
func (*LeaseWaitsEnded) kind() byte  { return 15 }
func (*StreamResumed) kind() byte    { return 16 }
func (*StreamFound) kind() byte      { return 17 }
func (*LeaseNoted) kind() byte       { return 18 }
func (*ColumnsAltered) kind() byte   { return 19 }
func (*NodeSearched) kind() byte     { return 20 }
func (*ConsumerStarted) kind() byte  { return 21 }
func (*ArchiveChanged) kind() byte   { return 22 }
func (*StreamArchived) kind() byte   { return 23 }
func (*GarbageDeleted) kind() byte   { return 24 }
func (*ColumnsRedefined) kind() byte { return 25 }
func (*WriterSettled) kind() byte    { return 26 }
func (*ChangesEnforced) kind() byte  { return 27 }
func (*StreamDefined) kind() byte    { return 28 }
func (*IndexCreated) kind() byte     { return 29 }
func (*IndexDropped) kind() byte     { return 30 }
func (*HomeSet) kind() byte          { return 31 }
func (*NumbersReserved) kind() byte  { return 32 }
func (*CounterSet) kind() byte       { return 33 }
func (*BackupRecorded) kind() byte   { return 34 }
func (*MaxBackupAgeSet) kind() byte  { return 35 }
func (*PurgeIntervalSet) kind() byte { return 36 }
func (*NodePurged) kind() byte       { return 37 }
func (*IDsSkipped) kind() byte       { return 38 }
func (*NumbersReturned) kind() byte  { return 39 }
func (*TablesChanged) kind() byte    { return 40 }
func (*CommitPrepared) kind() byte   { return 41 }
func (*CommitAbandoned) kind() byte  { return 42 }
func (*TrialEnforced) kind() byte    { return 43 }
func (*IndexLabeled) kind() byte     { return 44 }

// blanks maps the number of each kind to a function that returns an empty change of that kind. Unknown kinds are nil.
var blanks = [256]func() Change{
	1: blank[NodeAnnounced], 2: blank[StreamCreated], 3: blank[StreamDropped],
	4: blank[StreamAltered], 5: blank[StreamMoved], 6: blank[NodeChanged],
	7: blank[StreamRecovered], 8: blank[ClusterChanged], 9: blank[StreamRestored],
	10: blank[ClusterRecovered], 11: blank[RightsChanged], 12: blank[VersionRaised],
	13: blank[SystemSized], 14: blank[StreamBackfilled], 15: blank[LeaseWaitsEnded],
	16: blank[StreamResumed], 17: blank[StreamFound], 18: blank[LeaseNoted],
	19: blank[ColumnsAltered], 20: blank[NodeSearched], 21: blank[ConsumerStarted],
	22: blank[ArchiveChanged], 23: blank[StreamArchived], 24: blank[GarbageDeleted],
	25: blank[ColumnsRedefined], 26: blank[WriterSettled], 27: blank[ChangesEnforced],
	28: blank[StreamDefined], 29: blank[IndexCreated], 30: blank[IndexDropped],
	31: blank[HomeSet], 32: blank[NumbersReserved], 33: blank[CounterSet],
	34: blank[BackupRecorded], 35: blank[MaxBackupAgeSet], 36: blank[PurgeIntervalSet],
	37: blank[NodePurged], 38: blank[IDsSkipped], 39: blank[NumbersReturned],
	40: blank[TablesChanged], 41: blank[CommitPrepared], 42: blank[CommitAbandoned],
	43: blank[TrialEnforced], 44: blank[IndexLabeled],
}

func blank[T any]() Change { return any(new(T)).(Change) }

func newChange(kind byte) Change {
	if blanks[kind] == nil {
		return nil
	}
	return blanks[kind]()
}
