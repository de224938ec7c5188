package sim

import "github.com/walle-log/walle/replication"

// stirReaders lets the readers of a random replica arrive or leave.
func (w *world) stirReaders() {
	if h := w.hosts[w.rand.IntN(len(w.hosts))]; h.replica != nil && !h.paused {
		h.stepReplica(replication.Readers{Present: w.chance(0.3)})
	}
}

// withoutHints returns m as it travels to or from a node of release 0.3.
func withoutHints(m replication.Message) replication.Message {
	switch m := m.(type) {
	case replication.Append:
		m.Notice = false
		return m
	case replication.Appended:
		m.Unread = false
		return m
	case replication.Probe:
		return replication.Probe{}
	case replication.Status:
		m.Line = replication.LineStatus{}
		return m
	}
	return m
}
