package node

import (
	"errors"
	"fmt"

	"github.com/walle-log/walle/replication"
)

// Host, SetAside, Freeze, SetVoid, MoveVoid, Keep, RaiseTo and Delete change what this node has of a stream. For one
// stream, only one of them may run at a time.

// ErrOccupied means that a void copy (see Copy.Void) is stored under the key that the replica needs. MoveVoid makes
// room.
var ErrOccupied = errors.New("a void copy is in the place of the replica")

// Host makes a replica of a stream on this node, unless the node already has one. A copy that was set aside, and is
// not void, becomes the replica again. If the storage holds a damaged replica, that replica is put into quarantine.
func (n *Node) Host(stream replication.StreamID, config replication.Configuration) error {
	if stream == 0 || stream != StreamOf(stream) || !config.Has(n.config.Self) {
		return fmt.Errorf("host stream %d on %v: this node is not a member of %v", stream, n.config.Self, config)
	}
	if _, ok := n.Progress(stream); ok || n.Quarantined(stream) != nil {
		return nil
	}
	if c, ok := n.InPlace(stream); ok && c.Void {
		return ErrOccupied
	}
	r, err := n.load(stream) // the storage may also hold a stream that it could not list
	if err != nil {
		return err
	}
	if r.machine == nil && r.damage == nil {
		r.machine = replication.NewReplica(n.config.Self, stream, config, n.config.Clock.Now())
	}
	s := n.shardOf(stream)
	if !s.call(func() {
		s.addRestored(stream, r)
		if added := s.replicas[stream]; added != nil {
			s.step(&added.slot, replication.Configure{Config: config}) // before any message from a void replica
			s.notifyReplica(added)
		}
	}) {
		return n.stopCause()
	}
	n.removeCopy(stream)
	return nil
}

// stopReplica stops the replica of a stream, if there is one and it satisfies the predicate. It returns the replica's
// machine, whose writes may not be durable yet.
func (n *Node) stopReplica(stream replication.StreamID, is func(*replication.Replica) bool) (stopped *replication.Replica, err error) {
	s := n.shardOf(stream)
	if !s.call(func() {
		if r := s.replicas[stream]; r != nil && is(&r.machine) {
			delete(s.replicas, stream)
			s.forget(r)
			stopped = &r.machine
		}
	}) {
		return nil, n.stopCause()
	}
	return stopped, nil
}

// RunsBefore reports whether the stream has a running replica whose last promise is from a configuration before the
// given number.
func (n *Node) RunsBefore(stream replication.StreamID, number replication.ConfigNumber) (runs bool) {
	s := n.shardOf(stream)
	s.call(func() {
		r := s.replicas[stream]
		runs = r != nil && r.machine.State().Config.Number < number
	})
	return runs
}

func always(*replication.Replica) bool { return true }

// queue gives the disk a job, after all writes of the stream's replica so far.
func (n *Node) queue(key replication.StreamID, job diskJob) error {
	s := n.shardOf(StreamOf(key))
	job.owner.shard, job.owner.stream, job.owner.gone = s, key, true
	if !s.call(func() { s.writes = append(s.writes, job) }) {
		return n.stopCause()
	}
	return nil
}

// write returns when w, and all writes before it, are durable.
func (n *Node) write(w replication.Write) error {
	standIn := &replica{durable: make(chan struct{})}
	if err := n.queue(w.Stream, diskJob{owner: standIn, write: w}); err != nil {
		return err
	}
	select {
	case <-standIn.durable:
		return nil
	case <-n.stopping:
		return n.cause
	}
}
