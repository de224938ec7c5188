package engine

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
)

// responders tracks which nodes answer reads promptly. A node that hangs or loses power closes no connection, so
// every read that chose it would wait for seconds. responders decides only the order in which nodes are asked.
type responders struct {
	nearness func() replication.Nearness

	mu     sync.Mutex           // guards what follows
	late   []replication.NodeID // nodes that have kept a read waiting, and have not answered since
	latest replication.NodeID   // the last node that has reported a stream's bounds
	// passedOver holds the nodes that are asked last however near they are, each with the time when that ends. An
	// answer does not end it early, since a node that is behind, or whose disk is slow, still answers.
	passedOver map[replication.NodeID]time.Time
}

// lateAfter is how long a node may keep a read waiting before other reads avoid it.
const lateAfter = 250 * time.Millisecond

// expect notes that a node owes an answer once the duration wait has passed. Stop the timer when the call has ended.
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

// toldBounds is like heard, for a node that has reported a stream's bounds. The scan that follows prefers that node.
func (r *responders) toldBounds(n replication.NodeID) {
	r.heard(n)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest = n
}

// passOverFor is how long reads avoid a node that has held one of them up.
const passOverFor = 10 * time.Second

// passOver notes that a node has held a read up.
func (r *responders) passOver(n replication.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.passedOver == nil {
		r.passedOver = make(map[replication.NodeID]time.Time)
	}
	r.passedOver[n] = time.Now().Add(passOverFor)
}

// PassOver makes reads ask a node last for a while, because the caller has found it silent.
func (e *Engine) PassOver(n replication.NodeID) { e.responders.passOver(n) }

// rankLocked returns the nearness of a node. While the node is passed over, it returns -1, which ranks below all
// others.
func (r *responders) rankLocked(n replication.NodeID) int {
	if until, ok := r.passedOver[n]; ok && time.Now().Before(until) {
		return -1
	}
	return r.nearness()[n]
}

// sort puts the nearest nodes first. Among nodes that are equally near, those that have kept a read waiting come last.
func (r *responders) sort(nodes []replication.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.SortStableFunc(nodes, func(a, b replication.NodeID) int {
		return cmp.Or(r.rankLocked(b)-r.rankLocked(a), slices.Index(r.late, a)-slices.Index(r.late, b))
	})
}

// prefersFirst reports whether the first of nodes is nearer than another one that is not passed over.
func (r *responders) prefersFirst(nodes []replication.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(nodes, func(n replication.NodeID) bool {
		rank := r.rankLocked(n)
		return 0 <= rank && rank < r.rankLocked(nodes[0])
	})
}

// hasFallback reports whether any node after the first is not passed over.
func (r *responders) hasFallback(nodes []replication.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(nodes) > 1 && slices.ContainsFunc(nodes[1:], func(n replication.NodeID) bool { return r.rankLocked(n) >= 0 })
}

// isNearer reports whether reads prefer a node to another one for its nearness.
func (r *responders) isNearer(n, other replication.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rankLocked(n) > r.rankLocked(other)
}

// latestFirst moves the node that last reported bounds to the front of nodes, unless it is late, or farther away than
// the first.
func (r *responders) latestFirst(nodes []replication.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(nodes, r.latest)
	if i > 0 && !slices.Contains(r.late, r.latest) && r.rankLocked(r.latest) == r.rankLocked(nodes[0]) {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
}
