package sim

import (
	"context"
	"time"
)

// join adds a new host to the cluster, as "walle start --join" does: a node writes it into the catalog,
// and then it starts. It keeps trying, because that node may crash.
func (h *host) join() {
	defer h.leave()
	w := h.world
	r := w.chance(forJoining, uint64(h.index))
	time.Sleep(about(r, w.weights.length/20))
	for !h.admitted(w.hosts[r.IntN(w.weights.hosts)].running()) && !w.failed() {
		time.Sleep(100 * time.Millisecond)
	}
	h.start()
}

// admitted lets a node write the host into the catalog.
func (h *host) admitted(by *process) bool {
	if by == nil || !by.connect() {
		return false
	}
	defer by.sessions.Done()
	ctx, cancel := context.WithTimeout(by.serving, 5*time.Second)
	defer cancel()
	return by.catalog.Statements.Admit(ctx, h.self) == nil
}
