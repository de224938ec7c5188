package node

import (
	"fmt"

	"github.com/walle-log/walle/replication"
)

// Reason is why a node deletes committed entries. These four are the only reasons. A copy that is unusable for any
// other reason is set aside instead. engine/gate.go checks the reason for deleting a whole copy, and the replica
// checks the reason for a trim.
type Reason string

const (
	ReasonDropped   Reason = "the stream was dropped"
	ReasonTrimmed   Reason = "the stream has committed a trim"
	ReasonCopied    Reason = "every member holds every entry of this copy"
	ReasonDiscarded Reason = "an operator has discarded this copy"
)

// Delete deletes what is stored under a key: a replica, running or damaged, or a copy that is set aside. If the node
// stops first, or crashes before its next sync, the data may be there still.
func (n *Node) Delete(key replication.StreamID, why Reason) error {
	stream := StreamOf(key)
	stopped, err := n.stopReplica(stream, func(*replication.Replica) bool { return key == stream })
	if err != nil {
		return err
	}
	if stopped != nil {
		n.reserveUsers.Delete(stream)
	}
	_, damaged := n.shardOf(stream).quarantine.LoadAndDelete(key)
	if aside := n.removeCopy(key); stopped == nil && !damaged && !aside {
		return nil
	}
	n.config.Logger.Info("a copy is deleted", "stream", stream, "reason", why)
	return n.drop(key)
}

func (n *Node) logTrim(stream replication.StreamID, first replication.EntryID) {
	n.config.Logger.Debug("entries are deleted", "stream", stream, "below", first, "reason", ReasonTrimmed)
}

// drop removes a key from the storage, after all writes to it.
func (n *Node) drop(key replication.StreamID) error {
	dropped := make(chan error, 1)
	err := n.queue(key, diskJob{owner: &replica{}, drop: dropped})
	if err == nil {
		select {
		case err = <-dropped:
		case <-n.stopping:
			err = n.cause
		}
	}
	if err != nil {
		return fmt.Errorf("delete a copy of stream %d: %w", StreamOf(key), err)
	}
	return nil
}
