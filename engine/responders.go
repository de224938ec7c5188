package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
)

// responders knows which nodes answer reads. A node that hangs or loses power closes no connection, so every read that
// chose it would wait for seconds. This decides only the order in which nodes are asked.
type responders struct {
	mu     sync.Mutex           // guards what follows
	late   []replication.NodeID // they have kept a read waiting, and have not answered since
	latest replication.NodeID   // the last one that has told a stream's bounds
}

// lateAfter is how long a node may keep a read waiting before other reads avoid it.
const lateAfter = 250 * time.Millisecond

// expect notes that a node owes an answer after wait. Stop the timer when the call has ended.
func (r *responders) expect(n replication.NodeID, wait time.Duration) *time.Timer {
	return time.AfterFunc(wait+lateAfter, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !slices.Contains(r.late, n) {
			r.late = append(r.late, n)
		}
	})
}

// heard notes that a node answers.
func (r *responders) heard(n replication.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.late = slices.DeleteFunc(r.late, func(m replication.NodeID) bool { return m == n })
}

// toldBounds is heard for the answer that precedes a scan.
func (r *responders) toldBounds(n replication.NodeID) {
	r.heard(n)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest = n
}

// lateLast moves the late ones among nodes to the end.
func (r *responders) lateLast(nodes []replication.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.SortStableFunc(nodes, func(a, b replication.NodeID) int { return slices.Index(r.late, a) - slices.Index(r.late, b) })
}

// latestFirst begins nodes with the one that has just told the bounds. Unlike that question, a scan has no timeout.
func (r *responders) latestFirst(nodes []replication.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.Index(nodes, r.latest); i > 0 && !slices.Contains(r.late, r.latest) {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
}
