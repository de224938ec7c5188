// Package overdraft limits the appends that may pass a full disk or a quota.
//
// A program that trims its own log must first append an entry that makes the trim safe, such as a reference to a
// checkpoint. If a full log refused that entry too, the log would stay full. So a session may mark an append as one
// that frees space. A node cannot check that a trim will follow, so it treats the append as a loan, and counts its
// bytes until they are trimmed.
//
// Each node counts the appends of its own sessions, in memory. A wrong count cannot fill a disk. Replicas admit these
// entries like any other entries in flight, and so still keep the last part of the disk's reserve free
// (replication/node).
//
// To test it: go test ./control/overdraft
package overdraft

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

const (
	// perStream is the most that one stream may borrow. It has room for four of the Go client's largest checkpoint
	// references. At most two of those remain after the client's trim.
	perStream = 320 << 10
	// perEntry is charged for each entry in addition to its data. It also bounds the size of the ledger.
	perEntry = 1 << 10
	// ownersPerNode is how many roles must reach their limits to exhaust the node's limit. A single role must not be
	// able to keep the other roles from freeing space.
	ownersPerNode = 4
)

// NodeLimit returns the total bytes that a node may lend, given the reserve on its disk.
func NodeLimit(reserve uint64) int { return int(min(max(reserve/4, 2<<20), 64<<20)) }

// Loan is an append that was allowed past a full disk or a quota. It stays open until its entries are trimmed.
type Loan struct {
	Owner          rights.OID
	Stream         replication.StreamID
	Last           replication.EntryID
	Entries, Bytes int
}

func (l Loan) cost() int { return l.Bytes + l.Entries*perEntry }

// Ledger has the open loans of a node. Any goroutine may call it.
type Ledger struct {
	Limit int // see NodeLimit
	// Keeps reports whether a stream still exists, and still has the given entry.
	Keeps func(replication.StreamID, replication.EntryID) bool

	mu   sync.Mutex
	open []*record
}

type record struct {
	Loan
	cancelled atomic.Bool
}

// Borrow records a loan if it stays within the limits. The caller must call cancel if the append was definitely not
// applied. cancel does not block.
func (l *Ledger) Borrow(loan Loan) (cancel func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = slices.DeleteFunc(l.open, func(r *record) bool { return r.cancelled.Load() || !l.Keeps(r.Stream, r.Last) })
	ofStream, ofOwner, ofNode := loan.cost(), loan.cost(), loan.cost()
	for _, r := range l.open {
		ofNode += r.cost()
		if r.Stream == loan.Stream {
			ofStream += r.cost()
		}
		if r.Owner == loan.Owner {
			ofOwner += r.cost()
		}
	}
	if ofStream > perStream || ofOwner > l.Limit/ownersPerNode || ofNode > l.Limit {
		return nil, false
	}
	r := &record{Loan: loan}
	l.open = append(l.open, r)
	return func() { r.cancelled.Store(true) }, true
}
