package state

import (
	"hash/fnv"

	"github.com/walle-log/walle/replication"
)

// A node that needs to know whether a name still refers to a stream normally asks a majority of the catalog's
// replicas. For an independent stream it asks a majority of the stream's own members instead, and each of them
// answers from its own snapshot. That is safe because no change of such a stream counts as made before a majority of
// the members knows it: see pending_change.go.

// IsIndependent reports whether d is a stream with the option Independent, or a consumer of such a stream.
func (s *Snapshot) IsIndependent(d Desc) bool {
	if d.Consumer != nil {
		d, _ = s.StreamByID(d.Consumer.Stream)
	}
	return d.Independent == On
}

// Witnesses returns the logs whose members can confirm what s says about the given names. For a stream, it returns the
// stream itself. For a consumer, it returns the consumer's log and the consumer's stream, because the option
// Independent belongs to the stream. ok is false if one of the names can be confirmed only by the catalog.
func (s *Snapshot) Witnesses(names ...Ref) (logs []Desc, ok bool) {
	for _, name := range names {
		d, exists := s.Find(name)
		if !exists || !s.IsIndependent(d) {
			return nil, false
		}
		logs = append(logs, d)
		if d.Consumer != nil {
			stream, _ := s.StreamByID(d.Consumer.Stream)
			logs = append(logs, stream)
		}
	}
	for i := range logs {
		if logs[i].IsRecovering() { // the true members of a recovering stream are not known
			return nil, false
		}
	}
	return logs, true
}

// Lineage is a hash that identifies the last recovery of the catalog: see SameRecovery. Versions can be compared only
// within one lineage, because a recovered catalog issues the versions of its lost changes again.
type Lineage uint64

// Lineage returns the lineage of the snapshot's Version.
func (s *Snapshot) Lineage() Lineage {
	h := fnv.New64a()
	h.Write(encode(Version9, func(c *coder) {
		uvarint(c, &s.system.Recovered)
		c.members(&s.recovery.Survivors)
	}))
	return Lineage(h.Sum64())
}

// ChangedSince reports whether s shows that a log has been redefined, dropped, or stopped for a recovery after the
// given version. The log must have been independent at that version, and the version must belong to the lineage of s.
func (s *Snapshot) ChangedSince(log replication.StreamID, version replication.EntryID) bool {
	if s.version <= version {
		return false
	}
	d, exists := s.byID.Get(log)
	return !exists || d.Redefined > version || d.IsRecovering()
}
