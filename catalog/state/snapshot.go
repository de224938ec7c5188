package state

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// Snapshot is the catalog at one version. It is immutable, so any goroutine may call it
// without locks. Snapshots share the parts that did not change, so a new one costs the
// same however many streams there are.
type Snapshot struct {
	version     replication.EntryID
	cluster     ClusterVersion
	byName      sortedMap[string, *Desc]
	byID        sortedMap[replication.StreamID, *Desc]
	bySlot      sortedMap[uint32, streamIDs]           // see oidSlots
	bySequence  sortedMap[string, streamIDs]           // by the names of their counters
	consumers   sortedMap[string, *Desc]               // by name; byID has them too, and byName does not
	children    sortedSet[child]                       // the consumers by their streams
	reserved    sortedSet[formerName]                  // the FormerNames of all consumers
	nodes       []stateNode                            // sorted by name; never changed in place
	nodeAt      map[replication.NodeID]int             // the index in nodes; never changed in place
	streams     sortedMap[replication.NodeID, int]     // how many streams have a replica on a node
	placed      sortedSet[placed]                      // the replicas of all streams, on both old and new members
	moving      sortedMap[replication.StreamID, *Desc] // the streams whose members change
	fewer       sortedMap[replication.StreamID, *Desc] // those that lack replicas or have a reverted PendingMove, and do not move
	keyed       sortedMap[replication.StreamID, *Desc] // those that have a key or an index
	byRuleName  sortedMap[string, streamIDs]           // by the names of their checks and keys
	indexNames  sortedMap[string, *Desc]               // the stream of each index
	indexIDs    sortedMap[IndexID, *Desc]              // likewise
	backfilling sortedMap[replication.StreamID, *Desc] // those whose Backfill is open, or that are Recovering
	recovering  sortedMap[replication.StreamID, *Desc] // those that wait for the end of a recovery
	owned       sortedMap[rights.OID, int]             // how many streams a role owns
	backfill    Backfill                               // of the system stream
	system      replication.Configuration              // of the system stream
	widest      int                                    // how many replicas a statement has given the system stream; 0: none has
	home        string                                 // see HomeRegion

	purgeInterval time.Duration

	recovery Recovery             // of the system stream
	unseen   replication.StreamID // how many ids of streams were left out by recoveries
	skipped  replication.StreamID // how many more were left out: see ids.go
	lastLost replication.StreamID // the highest id that a recovery since Version6 may have lost
	dropped  []replication.NodeID // nodes that were dropped; they must never come back
	clusters []Cluster            // sorted by name; replaced as a whole

	nameChanges []NameChange // the oldest first; only appended to

	pending sortedMap[replication.StreamID, PendingChange] // also of logs that are dropped

	unsearched []replication.NodeID // those that a recovery of the catalog waits for: see search.go

	backup LastBackup

	archive  Archive
	archived sortedMap[replication.StreamID, *Desc] // the streams with an Archived
	garbage  sortedMap[replication.StreamID, Garbage]

	preparations []Preparation // replaced as a whole

	restoring []restoring
	rights    *rights.State // roles, and all access but that to streams

	draft *Draft    // nil unless it is the view of a transaction
	base  *Snapshot // the catalog below such a view
}

// placed is a stream with a replica on a node.
type placed struct {
	node   replication.NodeID
	stream replication.StreamID
}

func (a placed) before(b placed) bool {
	return a.node < b.node || a.node == b.node && a.stream < b.stream
}

// on yields the streams with a replica on a node, after a stream.
func (s *Snapshot) on(node replication.NodeID, after replication.StreamID) iter.Seq[*Desc] {
	return func(yield func(*Desc) bool) {
		s.placed.Ascend(placed{node, after + 1}, func(p placed) bool {
			d, _ := s.byID.Get(p.stream)
			return p.node == node && yield(d)
		})
	}
}

// stateNode is a node with its state.
type stateNode struct {
	Node
	state  NodeState
	purged purgeTimes
}

// Version is the last entry of the system stream that the snapshot includes.
func (s *Snapshot) Version() replication.EntryID { return s.version }

// ClusterVersion is the newest version that all nodes of the cluster support.
func (s *Snapshot) ClusterVersion() ClusterVersion { return s.cluster }

// Rights returns the roles. Sessions compare the pointer to find out whether to check their rights again. It changes
// whenever a statement changes a role, any privilege (including those in a stream's Desc), or a stream's MaxLease.
func (s *Snapshot) Rights() *rights.State { return s.rights }

// System returns the members of the system stream.
func (s *Snapshot) System() replication.Configuration { return s.system }

// Stream finds a stream by its name.
func (s *Snapshot) Stream(name string) (Desc, bool) { return found(s.byName.Get(name)) }

// StreamByID finds a stream, a nameless table, or the log of a consumer, by its id.
func (s *Snapshot) StreamByID(id replication.StreamID) (Desc, bool) { return found(s.byID.Get(id)) }

func found(d *Desc, ok bool) (Desc, bool) {
	if !ok {
		return Desc{}, false
	}
	return *d, true
}

// Streams yields all streams in the order of their names.
func (s *Snapshot) Streams() iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		s.byName.Scan(func(_ string, d *Desc) bool { return yield(*d) })
	}
}

// StreamsFrom yields the streams whose names are first or greater, in the order of their names.
func (s *Snapshot) StreamsFrom(first string) iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		s.byName.Ascend(first, func(_ string, d *Desc) bool { return yield(*d) })
	}
}

// WithConstraint yields the streams that have given a name to a check or to a key.
func (s *Snapshot) WithConstraint(name string) iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		ids, _ := s.byRuleName.Get(name)
		for _, id := range ids {
			if d, _ := s.byID.Get(id); !d.IsNameless() && !yield(*d) {
				return
			}
		}
	}
}

// Keyed yields the streams that have a key or an index.
func (s *Snapshot) Keyed() iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		s.keyed.Scan(func(_ replication.StreamID, d *Desc) bool { return yield(*d) })
	}
}

// Len is how many streams there are, without consumers.
func (s *Snapshot) Len() int { return s.byName.Len() }

// LogCount is how many streams and consumers there are.
func (s *Snapshot) LogCount() int { return s.byID.Len() }

// Nodes lists the nodes in the order of their names.
func (s *Snapshot) Nodes() []Node {
	nodes := make([]Node, len(s.nodes))
	for i := range s.nodes {
		nodes[i] = s.nodes[i].Node
	}
	return nodes
}

// Node finds a node by its name.
func (s *Snapshot) Node(name string) (Node, bool) {
	i, ok := slices.BinarySearchFunc(s.nodes, name, func(n stateNode, name string) int {
		return strings.Compare(n.Name, name)
	})
	if !ok {
		return Node{}, false
	}
	return s.nodes[i].Node, true
}

// NodeByID finds a node by its identity.
func (s *Snapshot) NodeByID(id replication.NodeID) (Node, bool) {
	if i := s.nodeIndex(id); i >= 0 {
		return s.nodes[i].Node, true
	}
	return Node{}, false
}

func (s *Snapshot) nodeIndex(id replication.NodeID) int {
	if i, ok := s.nodeAt[id]; ok {
		return i
	}
	return -1
}

// setNodes replaces the list of nodes.
func (s *Snapshot) setNodes(nodes []stateNode) {
	s.nodes, s.nodeAt = nodes, make(map[replication.NodeID]int, len(nodes))
	for i := range nodes {
		s.nodeAt[nodes[i].ID] = i
	}
}

// Describe finds a stream by its id, the system stream among them.
func (s *Snapshot) Describe(id replication.StreamID) (Desc, bool) {
	if id == replication.SystemStream {
		return s.SystemDesc(), true
	}
	return s.StreamByID(id)
}
