package engine

import (
	"errors"

	"github.com/walle-log/walle/engine/restore"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// The changes in this file, and the deletions in gate.go, take turns in Engine.Upkeep. If the disk hangs, they return
// before they are finished.

// Host makes this node hold a replica of a stream, with the entries that are stored for it. It is idempotent. If
// a void copy is in the place of the replica, that is moved first, in the background.
func (e *Engine) Host(id replication.StreamID, config replication.Configuration) error {
	return e.hostSoon(id, hosting{config: config})
}

// hosting describes the replica that a node should have.
type hosting struct {
	config replication.Configuration
	join   Join
}

// hostSoon hosts a replica at once, or in the background if a copy has to make room.
func (e *Engine) hostSoon(id replication.StreamID, want hosting) error {
	if !e.Upkeep.IsOverdue(id) && e.afterMove(id, &want) {
		return nil
	}
	recovered := e.Recovered(id)
	return e.Upkeep.Do(id, func() error {
		if e.Upkeep.IsOverdue(id) && e.Recovered(id) != recovered {
			return nil // the copy may be void by now, and the recovery has queued its own changes
		}
		return e.hostOrVacate(id, want)
	})
}

// hostOrVacate is hostSoon for a caller that has the stream's turn.
func (e *Engine) hostOrVacate(id replication.StreamID, want hosting) error {
	if e.afterMove(id, &want) {
		return nil
	}
	err := node.ErrOccupied
	if _, inTheWay := e.node.Below(id, want.join.GivenUp); !inTheWay {
		err = e.host(id, want)
	}
	if errors.Is(err, node.ErrOccupied) {
		e.vacate(id, want)
	} else if err != nil {
		return e.failure("host", id, err)
	}
	return nil
}

// host makes or restores the replica, and tells it what has changed while it did not run.
func (e *Engine) host(id replication.StreamID, want hosting) error {
	config := want.config
	if want.join.After.ID > 0 {
		if err := e.node.RaiseTo(id, config, want.join.After); err != nil {
			return err
		}
	}
	e.Verifier.NoteEmpty(id, config)
	if err := e.node.Host(id, config); err != nil {
		return err
	}
	if config = e.newest(id, config); config.Number == 1 {
		return nil
	}
	return errors.Join(e.node.Configure(id, config), e.node.SetSources(id, e.sourcesOf(id).all()))
}

// Leave sets aside this node's replica of a stream that has other members in config. It keeps the claim of a
// session here. It does nothing if this node knows a newer configuration, in which the replica may count.
func (e *Engine) Leave(id replication.StreamID, config replication.Configuration) error {
	return e.stopReplica(id, e.node.SetAside, func() bool { return e.Moved(id) <= config.Number })
}

// SetAside stops this node's replica of a stream until the next Host or restart.
func (e *Engine) SetAside(id replication.StreamID) error {
	return e.stopReplica(id, e.node.SetAside, func() bool { return true })
}

// Freeze sets aside this node's replica of a stream for a recovery. It does not change until the next Host, even if
// the node restarts. Releases without recoveries of that kind cannot load it.
func (e *Engine) Freeze(id replication.StreamID) error {
	return e.stopReplica(id, e.node.Freeze, func() bool { return true })
}

func (e *Engine) stopReplica(id replication.StreamID, stop func(replication.StreamID) error, wanted func() bool) error {
	if !wanted() || (!e.Upkeep.IsOverdue(id) && e.afterMove(id, nil)) {
		return nil
	}
	stopped := func() bool {
		_, running := e.node.Progress(id)
		return !running
	}
	return e.stopInTurn(id, stopped, func() error {
		if !wanted() || e.afterMove(id, nil) {
			return nil
		}
		return stop(id)
	})
}

// Void sets aside for good this node's replica of a stream that goes on without it from configuration number on.
// It keeps a replica of a later configuration.
func (e *Engine) Void(id replication.StreamID, number replication.ConfigNumber) error {
	if c, ok := e.node.InPlace(id); ok && c.Void {
		return nil // and it may be on the move, which takes long
	}
	stopped := func() bool { return !e.node.RunsBefore(id, number) }
	return e.stopInTurn(id, stopped, func() error { return e.node.SetVoid(id, number) })
}

// stopInTurn runs a change that stops a stream's replica. Its writes may become overdue, but only once the replica has
// stopped: after a recovery, no read may find entries there that the stream has lost.
func (e *Engine) stopInTurn(id replication.StreamID, stopped func() bool, stop func() error) error {
	if err := e.Upkeep.DoAtLeast(id, stop, stopped); err != nil {
		return e.failure("leave", id, err)
	}
	return nil
}

// Import begins to write the log of a stream that has no replica yet, with this node as its only member. For base, see
// restore.Begin.
func (e *Engine) Import(id replication.StreamID, base replication.Entry) (*restore.Import, error) {
	config := replication.Configuration{Number: 1, Members: []replication.NodeID{e.cfg.Self}}
	if err := e.Host(id, config); err != nil {
		return nil, err
	}
	if err := e.Upkeep.Await(e.closing, id); err != nil {
		return nil, e.failure("host", id, err)
	}
	return restore.Begin(restore.Config{
		Self: e.cfg.Self, Node: e.node, Clock: e.cfg.Clock, Closing: e.closing,
		GroupEntries: e.cfg.GroupEntries, GroupBytes: e.cfg.GroupBytes, KeptTerms: e.cfg.KeptTerms,
		Failure: e.partFailure, Ended: e.partEnded,
	}, id, config, base), nil
}
