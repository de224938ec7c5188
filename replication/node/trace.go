package node

import (
	"sync"

	"github.com/walle-log/walle/replication"
)

// Trace records the times of one append. A caller asks for it with AppendOptions. Appends
// without a Trace have no extra cost.
type Trace struct {
	all chan struct{} // closed when every member has answered

	mu    sync.Mutex // guards what follows
	last  replication.EntryID
	left  int // members that have not answered
	taken replication.Time
	acked map[replication.NodeID]replication.Time
}

// NewTrace makes a trace of an append to the given number of members.
func NewTrace(members int) *Trace {
	return &Trace{all: make(chan struct{}), left: members, acked: make(map[replication.NodeID]replication.Time)}
}

// Taken is when the stream's owner took the append; 0 before that.
func (t *Trace) Taken() replication.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.taken
}

// Durable returns when the writer heard that a member has the append on its disk, or 0 if it has not heard that yet.
func (t *Trace) Durable(member replication.NodeID) replication.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.acked[member]
}

// All is closed when every member has the append on its disk.
func (t *Trace) All() <-chan struct{} { return t.all }

// begin records that an append of n entries, beginning with the entry id first, was taken. Only the owner calls begin
// and observe.
func (t *Trace) begin(now replication.Time, first replication.EntryID, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.taken, t.last = now, first+replication.EntryID(n)-1
}

// observe looks at a message to the writer. It returns whether more answers are expected.
func (t *Trace) observe(now replication.Time, e *replication.Envelope) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	a, ok := e.Msg.(replication.Appended)
	if _, known := t.acked[e.From]; !ok || known || a.Flush < t.last {
		return true
	}
	t.acked[e.From] = now
	t.left--
	if t.left == 0 {
		close(t.all)
	}
	return t.left > 0
}
