package sim

import "github.com/walle-log/walle/replication"

// stirReaders lets the readers of a random replica arrive or leave.
func (w *world) stirReaders() {
	if h := w.hosts[w.rand.IntN(len(w.hosts))]; h.replica != nil && !h.paused {
		h.stepReplica(replication.Readers{Present: w.chance(0.3)})
	}
}
