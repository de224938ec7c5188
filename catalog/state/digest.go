package state

import (
	"fmt"
	"hash/fnv"

	"github.com/walle-log/walle/replication"
)

// Digest returns a hash of everything in the catalog that affects the result of reading a stream, or 0 if there is no
// such stream. Nodes compare digests to find out whether a read has to wait for a newer catalog. If two digests differ
// for a reason that does not affect the read, the only cost is that wait.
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
		// Leave the roles' version out for an independent stream. Otherwise a change of some unrelated role would make
		// its reads wait for the catalog.
		if d.Independent != On {
			fmt.Fprintln(h, s.rights.Version)
		}
	}
	return h.Sum64()
}
