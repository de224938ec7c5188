package api

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Sources lists the nodes other than the members that may have a copy of a stream.
type Sources struct {
	Former []replication.NodeID // their committed entries are those of the stream: reads may use them
	Lost   []replication.NodeID // their copies are void: only members use them, to fill gaps
}

// All lists the former members, and then the lost ones.
func (s Sources) All() []replication.NodeID { return slices.Concat(s.Former, s.Lost) }

// Copy describes a copy of a stream that takes no part in replication, because the copy is set aside or damaged.
type Copy struct {
	Stream replication.StreamID
	Void   bool   // see node.Copy
	Moved  bool   // it is void, and was moved to another storage key to make room for a replica
	Damage string // why it cannot be loaded; then only Bytes is known
	Bytes  uint64 // its size on the disk; 0 if that was not asked for

	Config              replication.Configuration // the configuration of the last term that it has promised
	Promised            replication.Term
	History             replication.History // from Commit on
	First, Commit, Tail replication.EntryID
	Gaps                int
	Missing             uint64
}

// Usable reports whether a stream can go on with c.
func (c Copy) Usable() bool { return !c.Void && c.Damage == "" }

// Compare orders the copies of a stream on one node. The greatest copy is the newest undamaged one. That is the copy
// that an operator can read and discard.
func (c Copy) Compare(o Copy) int {
	switch {
	case c.Damage == "" && o.Damage != "":
		return 1
	case c.Damage != "" && o.Damage == "":
		return -1
	}
	// Compare the tails too, because an interrupted move leaves a partial duplicate beside the copy.
	return cmp.Or(cmp.Compare(c.Promised, o.Promised), cmp.Compare(c.Tail, o.Tail))
}

// Status is what c would say about its log if it was a replica.
func (c Copy) Status() replication.Status {
	return replication.Status{Last: c.History.LastTerm(c.Tail), Tail: c.Tail, Flush: c.Tail, Commit: c.Commit, First: c.First, Missing: c.Missing, Gaps: c.Gaps}
}
