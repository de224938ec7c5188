package node

import "github.com/walle-log/walle/replication"

// A replica that cannot be loaded is damaged, and is put into quarantine: it takes no part in the protocol. It may
// have promised a term, or acknowledged entries, that are lost now. If it started again with an empty log, it could
// promise the same term to another claim, or a claim could miss entries that a majority held. So the node refuses
// every request for the replica, and the other members treat it as down. The stored data stays until there is a
// Reason to delete it.

// Quarantined returns why the replica of a stream on this node is in quarantine; nil if it is
// not.
func (n *Node) Quarantined(stream replication.StreamID) error {
	if why, ok := n.shardOf(stream).quarantine.Load(stream); ok {
		return why.(error)
	}
	return nil
}

// addRestored runs a restored replica, or puts it into quarantine.
func (s *shard) addRestored(stream replication.StreamID, r restored) {
	switch {
	case r.damage != nil:
		s.quarantine.Store(stream, r.damage)
		s.node.config.Logger.Error("replica is damaged and takes no part in its stream", "stream", stream, "error", r.damage.Error())
	case r.machine != nil:
		s.add(stream, r.machine, r.log.State.Gaps)
	}
}
