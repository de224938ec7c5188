package replication

import (
	"fmt"
	"slices"
)

// AskEnd asks a node where a stream ends, on behalf of a read. It is not an input of Replica or Writer. The node
// answers from the state that they have published (package engine/question).
type AskEnd struct {
	Commit  EntryID // the last entry that the asking node can already read
	Catalog EntryID // the version of the asking node's catalog
}

// End is the answer to an AskEnd.
type End struct {
	First EntryID // the entries below it are trimmed

	// Hosted says that the node has a replica. The next four fields describe it, as in Status.
	Hosted bool
	Last   Term
	Flush  EntryID
	Commit EntryID
	Writer NodeID // the node of the claim that has the replica's promise; 0 after a release

	Lease Leased // zero unless the node's writer has a valid lease

	Catalog EntryID // the version of the node's catalog
	// Definition is a digest of the stream's name, columns and members. It is set only if Catalog is newer than the
	// version in the AskEnd.
	Definition uint64
}

// Leased describes a writer whose lease is valid, so that no entry above its Commit has been acknowledged.
type Leased struct {
	Term   Term
	Commit EntryID
	// Ahead says that no entry above Commit has been read either. The writer knows this if all its uncommitted entries
	// are younger than AheadFor, since no replica can have learned of their commit yet.
	Ahead bool
}

// AheadFor is how long after accepting an entry a writer can be sure that no replica learns of its commit first.
// If the writer stays silent for the time measureAfter, the replicas ask each other, and may work out the commit
// themselves. As with a lease, the writer relies on only three quarters of that time, to allow for clock drift.
const AheadFor = measureAfter / 4 * 3

func (AskEnd) IsRequest() bool  { return true }
func (End) IsRequest() bool     { return false }
func (m AskEnd) String() string { return fmt.Sprintf("AskEnd{commit %d}", m.Commit) }
func (m End) String() string {
	return fmt.Sprintf("End{first %d, flush %d, commit %d, lease %v}", m.First, m.Flush, m.Commit, m.Lease)
}

// Standing is the part of a replica's answer that appends do not change.
type Standing struct {
	Config ConfigNumber // the configuration of the promised term
	Last   Term         // as in Status
	Writer NodeID       // as in End
}

// Standing returns the replica's current Standing.
func (r *Replica) Standing() Standing {
	s := Standing{Config: r.state.Config.Number, Last: r.durableTerm()}
	if !r.state.Released {
		s.Writer = r.state.Claim.Node
	}
	return s
}

// Awaited tells a Writer that a read on the node in the field By waits for the commit of the entries taken so far. As
// soon as those entries are committed, the writer sends a notice, which is an Append that only tells the commit. The
// notice goes to that node, or to all members if that node has no replica.
type Awaited struct{ By NodeID }

func (Awaited) input() {}

func (w *Writer) awaited(by NodeID) {
	isMember := slices.ContainsFunc(w.peers, func(p peer) bool { return p.node == by })
	for i := range w.peers {
		if p := &w.peers[i]; p.node == by || !isMember {
			p.awaited = w.window.tail()
		}
	}
}
