package replication

import (
	"fmt"
	"time"
)

// StreamID identifies a stream for ever; it is never reused. 0 means no stream, 1 is the system
// stream.
type StreamID uint64

// SystemStream is the stream whose entries are the catalog's changes.
const SystemStream StreamID = 1

// NodeID is the random identity of a node's data directory. A node with an erased disk gets
// another identity. 0 means no node.
type NodeID uint64

// Term is the number of a claim. At most one writer ever has a given term, since a replica promises a term only once,
// to one claim. The term is 0 before the first claim.
type Term uint64

// EntryID numbers the entries of a stream, from 1 and without holes. 0 is before the first
// entry.
type EntryID uint64

// Time is a reading of one node's monotonic clock, in nanoseconds. Times of two nodes, or of
// two runs of one node, are never compared.
type Time int64

// Never is later than every deadline.
const Never Time = 1<<63 - 1

// Add returns t+d; Never stays Never.
func (t Time) Add(d time.Duration) Time {
	if t == Never {
		return Never
	}
	return t + Time(d)
}

// Sub returns the time from u to t.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t - u) }

// ClaimID identifies one claim by the node that it runs on, and a random nonce. The writer keeps it through all its
// terms.
type ClaimID struct {
	Node  NodeID
	Nonce uint64
}

// IsZero reports whether c names no claim.
func (c ClaimID) IsZero() bool { return c == ClaimID{} }

// The method before reports whether c precedes another claim, in an order that is random, but the same on every node.
func (c ClaimID) before(other ClaimID) bool {
	return c.Nonce < other.Nonce || c.Nonce == other.Nonce && c.Node < other.Node
}

// Position is a point in a log: an entry and the chain of all entries up to and including it
// (I6).
type Position struct {
	ID    EntryID
	Chain Chain
}

func (n NodeID) String() string {
	if n < 1000 { // scripts and simulations number their nodes
		return fmt.Sprintf("n%d", uint64(n))
	}
	return fmt.Sprintf("%016x", uint64(n))
}

func (c ClaimID) String() string { return fmt.Sprintf("%v/%d", c.Node, c.Nonce) }

func (p Position) String() string { return fmt.Sprintf("%d#%04x", p.ID, uint64(p.Chain)&0xffff) }
