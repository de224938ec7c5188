package node

import "github.com/walle-log/walle/replication"

// limitKept makes writers drop entries that they keep for lagging replicas, when the node as a whole keeps too much.
// A shard that keeps more than its share drops entries until it is down to three quarters of that share, so that it
// need not do so again soon. It takes them from the writers that keep the most, so a stream that keeps little loses
// nothing. A shard below its share does nothing: the excess belongs to other shards, and only their owners can drop
// it.
func (s *shard) limitKept() {
	limit := s.node.config.Limits.KeepBytes
	part := limit / len(s.node.shards)
	if s.kept <= part || s.node.kept.Load() <= int64(limit) {
		return
	}
	maxKept := part
	for s.keptBelow(maxKept) > part/4*3 {
		maxKept /= 2
	}
	for _, w := range s.writers {
		if w.kept > maxKept {
			s.step(&w.slot, replication.Evict{Keep: maxKept})
			s.followUp()
		}
	}
}

// keptBelow is how much the writers keep together if each keeps at most maxKept.
func (s *shard) keptBelow(maxKept int) int {
	sum := 0
	for _, w := range s.writers {
		sum += min(w.kept, maxKept)
	}
	return sum
}

// countKept updates how much w keeps.
func (s *shard) countKept(w *Writer, kept int) {
	if kept == w.kept {
		return
	}
	s.node.kept.Add(int64(kept - w.kept))
	s.kept += kept - w.kept
	w.kept = kept
}
