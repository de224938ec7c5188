package state

import (
	"fmt"
	"hash/fnv"

	"github.com/walle-log/walle/replication"
)

// Digest sums up what decides the result of a read of a stream, apart from its log; 0 if there is no such stream. Nodes
// compare digests to find out whether a read has to wait for a newer catalog. A needless difference costs only that wait.
func (s *Snapshot) Digest(id replication.StreamID) uint64 {
	d, exists := s.byID.Get(id)
	if !exists {
		return 0
	}
	h := fnv.New64a()
	fmt.Fprintln(h, d.Name, d.Schema.checksum(), d.Config.Number, d.IsRecovering())
	if d.Archived != nil {
		fmt.Fprintln(h, d.Archived.First)
	}
	return h.Sum64()
}
