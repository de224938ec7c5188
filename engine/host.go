package engine

import (
	"errors"
	"sync"

	"github.com/walle-log/walle/engine/restore"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Replicas starts, stops and deletes this node's replicas, and keeps the copies that are set aside. Any goroutine may
// call it.
//
// The changes to one stream run one at a time, in Engine.Upkeep. If the disk hangs, a method returns before its
// change is finished.
type Replicas struct {
	engine *Engine
	node   *node.Node
	moves  sync.WaitGroup // the goroutines that move copies out of a replica's place

	mu sync.Mutex
	// vacating holds the streams for which a copy is being moved away from the storage key that the replica needs
	// (vacate.go). The value is the replica to host afterwards, or nil.
	vacating map[replication.StreamID]*hosting
}

// Stored lists the streams that have a replica on this node, damaged or not, or a copy that is set aside.
func (rs *Replicas) Stored() []replication.StreamID { return rs.node.Stored() }

// Hosts reports whether this node holds a replica of a stream, damaged or not.
func (rs *Replicas) Hosts(id replication.StreamID) bool {
	_, ok := rs.node.Progress(id)
	return ok || rs.node.Quarantined(id) != nil
}

// Host makes this node hold a replica of a stream, with the entries that are stored for it. It is idempotent. If a
// void copy occupies the replica's place in the storage, the copy is moved away first, in the background.
func (rs *Replicas) Host(id replication.StreamID, config replication.Configuration) error {
	return rs.hostSoon(id, hosting{config: config})
}

// hosting describes the replica that a node should have.
type hosting struct {
	config replication.Configuration
	join   Join
}

// hostSoon hosts a replica at once, or in the background if a copy has to be moved away first.
func (rs *Replicas) hostSoon(id replication.StreamID, want hosting) error {
	if !rs.engine.Upkeep.IsOverdue(id) && rs.afterMove(id, &want) {
		return nil
	}
	recovered := rs.engine.Recovered(id)
	return rs.engine.Upkeep.Do(id, func() error {
		if rs.engine.Upkeep.IsOverdue(id) && rs.engine.Recovered(id) != recovered {
			return nil // the copy may be void by now, and the recovery has queued its own changes
		}
		return rs.hostOrVacate(id, want)
	})
}

// hostOrVacate is like hostSoon, but for a caller that holds the stream's lock in Engine.Upkeep.
func (rs *Replicas) hostOrVacate(id replication.StreamID, want hosting) error {
	if rs.afterMove(id, &want) {
		return nil
	}
	err := node.ErrOccupied
	if _, inTheWay := rs.node.Below(id, want.join.GivenUp); !inTheWay {
		err = rs.host(id, want)
	}
	if errors.Is(err, node.ErrOccupied) {
		rs.vacate(id, want)
	} else if err != nil {
		return rs.engine.failure("host", id, err)
	}
	return nil
}

// host makes or restores the replica, and tells it what has changed while it did not run.
func (rs *Replicas) host(id replication.StreamID, want hosting) error {
	config := want.config
	if want.join.After.ID > 0 {
		if err := rs.node.RaiseTo(id, config, want.join.After); err != nil {
			return err
		}
	}
	rs.engine.Verifier.NoteEmpty(id, config)
	if err := rs.node.Host(id, config); err != nil {
		return err
	}
	if config = rs.engine.newest(id, config); config.Number == 1 {
		return nil
	}
	return errors.Join(rs.node.Configure(id, config), rs.node.SetSources(id, rs.engine.sourcesOf(id).All()))
}

// Leave sets aside this node's replica of a stream, because the node is not a member of config. A claim of a session
// on this node continues. Leave does nothing if this node knows a newer configuration, of which it may be a member
// again.
func (rs *Replicas) Leave(id replication.StreamID, config replication.Configuration) error {
	return rs.stopReplica(id, rs.node.SetAside, func() bool { return rs.engine.Moved(id) <= config.Number })
}

// SetAside stops this node's replica of a stream until the next Host or restart.
func (rs *Replicas) SetAside(id replication.StreamID) error {
	return rs.stopReplica(id, rs.node.SetAside, func() bool { return true })
}

// Freeze sets aside this node's replica of a stream for a recovery. The replica does not change until the next Host,
// even if the node restarts. Older releases of WALLE, which lack this kind of recovery, cannot load a frozen replica.
func (rs *Replicas) Freeze(id replication.StreamID) error {
	return rs.stopReplica(id, rs.node.Freeze, func() bool { return true })
}

func (rs *Replicas) stopReplica(id replication.StreamID, stop func(replication.StreamID) error, wanted func() bool) error {
	if !wanted() || (!rs.engine.Upkeep.IsOverdue(id) && rs.afterMove(id, nil)) {
		return nil
	}
	stopped := func() bool {
		_, running := rs.node.Progress(id)
		return !running
	}
	return rs.stopInTurn(id, stopped, func() error {
		if !wanted() || rs.afterMove(id, nil) {
			return nil
		}
		return stop(id)
	})
}

// Void permanently sets aside this node's replica, because the stream continues without it from the configuration
// with the given number. A replica that belongs to that configuration or a later one is kept.
func (rs *Replicas) Void(id replication.StreamID, number replication.ConfigNumber) error {
	if c, ok := rs.node.InPlace(id); ok && c.Void {
		return nil // already void, and perhaps being moved, which takes long
	}
	stopped := func() bool { return !rs.node.RunsBefore(id, number) }
	return rs.stopInTurn(id, stopped, func() error { return rs.node.SetVoid(id, number) })
}

// stopInTurn runs a change that stops a stream's replica. If the disk hangs, it may return before the change's writes
// are done, but never before the replica has stopped. Otherwise a read after a recovery could still find entries in
// that replica that the stream has lost.
func (rs *Replicas) stopInTurn(id replication.StreamID, stopped func() bool, stop func() error) error {
	if err := rs.engine.Upkeep.DoAtLeast(id, stop, stopped); err != nil {
		return rs.engine.failure("leave", id, err)
	}
	return nil
}

// Import begins to write the log of a stream that has no replica yet, with this node as its only member. For base, see
// restore.Begin.
func (rs *Replicas) Import(id replication.StreamID, base replication.Entry) (*restore.Import, error) {
	config := replication.Configuration{Number: 1, Members: []replication.NodeID{rs.engine.cfg.Self}}
	if err := rs.Host(id, config); err != nil {
		return nil, err
	}
	if err := rs.engine.Upkeep.Await(rs.engine.closing, id); err != nil {
		return nil, rs.engine.failure("host", id, err)
	}
	return restore.Begin(restore.Config{
		Self: rs.engine.cfg.Self, Node: rs.node, Clock: rs.engine.cfg.Clock, Closing: rs.engine.closing,
		GroupEntries: rs.engine.cfg.GroupEntries, GroupBytes: rs.engine.cfg.GroupBytes, KeptTerms: rs.engine.cfg.KeptTerms,
		Failure: rs.engine.partFailure, Ended: rs.engine.partEnded,
	}, id, config, base), nil
}
