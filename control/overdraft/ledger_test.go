package overdraft

import (
	"testing"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// TestLimits fails if a stream, a role or a node can borrow without end or at the cost of another, or if loans count after they
// were trimmed or cancelled.
func TestLimits(t *testing.T) {
	var first replication.EntryID
	l := Ledger{Keeps: func(_ replication.StreamID, entry replication.EntryID) bool { return entry >= first }}
	l.Limit = NodeLimit(1 << 30)
	want := func(granted bool, loan Loan) (cancel func()) {
		t.Helper()
		cancel, ok := l.Borrow(loan)
		if ok != granted {
			t.Fatalf("%+v is granted: %v", loan, ok)
		}
		return cancel
	}
	want(false, Loan{Entries: perStream/perEntry + 1})
	want(true, Loan{Bytes: perStream})()
	want(true, Loan{Bytes: perStream})
	want(false, Loan{Entries: 1})
	first = 1
	l.Limit = ownersPerNode * perStream
	for owner := range rights.OID(ownersPerNode + 1) {
		want(owner < ownersPerNode, Loan{Owner: owner, Stream: replication.StreamID(owner), Last: 1, Bytes: perStream})
		want(false, Loan{Owner: owner, Stream: 100, Entries: 1})
	}
}
