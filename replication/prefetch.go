package replication

import "github.com/walle-log/walle/internal/prefetch"

// Prefetch starts to load the memory beyond *w that the steps of an append use. It changes nothing.
func (w *Writer) Prefetch() {
	prefetch.End(w.peers, len(w.peers))
	prefetch.End(w.cfg.Config.Members, len(w.peers))
	prefetch.End(w.history, 1)
	prefetch.End(w.window.items, 2)
	prefetch.End(w.queue.waiting, 2)
}

// Prefetch starts to load the memory beyond *r that the steps of an append use. It changes nothing.
func (r *Replica) Prefetch() {
	prefetch.End(r.state.History, 1)
	prefetch.End(r.pending, 2)
}
