package state

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// Snapshot is the whole catalog at one version: the nodes, the streams and consumers, the roles, and the settings of
// the cluster. The version is the id of the last entry of the system stream that the snapshot includes.
//
// A Snapshot is immutable, so any goroutine may use it without locks, and several look-ups in one snapshot are
// consistent with each other. A statement typically takes the node's current snapshot once, and finds its tables and
// the privileges of its role there. A snapshot says nothing about how recent it is: another node may already have
// dropped such a table. Package catalog has the ways to get a fresh one.
//
// The fold publishes a new snapshot after every change, so copying all streams each time would be too slow. The maps
// are therefore copy-on-write B-trees. Snapshots share the parts that did not change, and making a new one takes
// constant time.
//
// byID is the primary map. Most of the other maps are indexes that Fold.put derives from it, so that a job can find,
// for example, the moving streams without visiting all streams. Those indexes are not saved, but rebuilt when a saved
// fold is loaded.
type Snapshot struct {
	version    replication.EntryID
	cluster    ClusterVersion
	byName     sortedMap[string, *Desc]
	byID       sortedMap[replication.StreamID, *Desc]
	bySlot     sortedMap[uint32, streamIDs]           // see oidSlots
	bySequence sortedMap[string, streamIDs]           // tables by the names of their counters
	consumers  sortedMap[string, *Desc]               // consumers by name; they are in byID too, but not in byName
	children   sortedSet[child]                       // the consumers by their streams
	reserved   sortedSet[formerName]                  // the FormerNames of all consumers
	nodes      []stateNode                            // sorted by name; never changed in place
	nodeAt     map[replication.NodeID]int             // the index of each node in nodes; never changed in place
	streams    sortedMap[replication.NodeID, int]     // how many streams have a replica on a node
	placed     sortedSet[placed]                      // the replicas of all streams, on both old and new members
	moving     sortedMap[replication.StreamID, *Desc] // the streams whose members are changing
	// The field fewer holds the streams that are not moving, but lack replicas or have a reverted PendingMove.
	fewer       sortedMap[replication.StreamID, *Desc]
	keyed       sortedMap[replication.StreamID, *Desc] // the named streams that have a key, an index or trial rules
	byRuleName  sortedMap[string, streamIDs]           // streams by the names of their checks and keys
	indexNames  sortedMap[string, *Desc]               // the stream of each index, by the index's name
	indexIDs    sortedMap[IndexID, *Desc]              // the stream of each index, by the index's id
	backfilling sortedMap[replication.StreamID, *Desc] // streams with an open Backfill, or in a recovery
	recovering  sortedMap[replication.StreamID, *Desc] // the streams that are in a recovery
	owned       sortedMap[rights.OID, int]             // how many streams a role owns
	backfill    Backfill                               // the system stream's Backfill
	system      replication.Configuration              // the system stream's configuration
	// The field widest is the number of replicas that a statement has set for the system stream, or 0.
	widest int
	home   string // see HomeRegion

	purgeInterval time.Duration

	recovery Recovery             // the system stream's Recovery
	unseen   replication.StreamID // how many stream ids recoveries have skipped
	skipped  replication.StreamID // how many more ids were skipped: see ids.go
	lastLost replication.StreamID // the highest id that a recovery since Version6 may have lost
	dropped  []replication.NodeID // nodes that were dropped; they must never come back
	clusters []Cluster            // sorted by name; replaced as a whole

	nameChanges []NameChange // the oldest first; only appended to

	pending sortedMap[replication.StreamID, PendingChange] // includes logs that are dropped

	unsearched []replication.NodeID // the nodes for which a recovery of the catalog waits: see search.go

	backup LastBackup

	archive  Archive
	archived sortedMap[replication.StreamID, *Desc] // the streams with an Archived
	garbage  sortedMap[replication.StreamID, Garbage]

	preparations []Preparation // replaced as a whole

	restoring []restoring
	rights    *rights.State // the roles, and all privileges except those on streams

	draft *Draft    // nil unless the snapshot is a transaction's view
	base  *Snapshot // the snapshot on which that view is based
}

// placed is a stream with a replica on a node.
type placed struct {
	node   replication.NodeID
	stream replication.StreamID
}

func (a placed) before(b placed) bool {
	return a.node < b.node || a.node == b.node && a.stream < b.stream
}

// Snapshot.on yields the streams that have a replica on a node, in the order of their ids. It begins after the given
// id.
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

// StreamsFrom yields the streams whose names are equal to or greater than the given one, in the order of their names.
func (s *Snapshot) StreamsFrom(first string) iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		s.byName.Ascend(first, func(_ string, d *Desc) bool { return yield(*d) })
	}
}

// WithConstraint yields the streams that have a check or a key with the given name.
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

// Keyed yields the streams that have a key, an index or trial rules (trial.go). It leaves out nameless tables.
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

// Describe is like StreamByID, but also finds the system stream.
func (s *Snapshot) Describe(id replication.StreamID) (Desc, bool) {
	if id == replication.SystemStream {
		return s.SystemDesc(), true
	}
	return s.StreamByID(id)
}
