package state

import (
	"fmt"
	"hash/fnv"

	"github.com/walle-log/walle/replication"
)

// Digest returns a hash of everything in the catalog that affects the result of reading a stream, or 0 if there is no
// such stream. Nodes compare digests to find out whether a read has to wait for a newer catalog. A needless
// difference costs only that wait.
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
	if s.ClusterVersion() >= Version13 {
		fmt.Fprintln(h, d.Access)
		if d.Independent != On { // an independent stream must not need the catalog because some other role has changed
			fmt.Fprintln(h, s.rights.Version)
		}
	}
	return h.Sum64()
}
