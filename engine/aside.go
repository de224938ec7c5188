package engine

import (
	"slices"

	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// SetSources tells the engine which nodes other than the members may have entries of a stream.
func (e *Engine) SetSources(id replication.StreamID, s Sources) error {
	e.mu.Lock()
	if len(s.All()) == 0 {
		delete(e.sources, id)
	} else {
		e.sources[id] = s
	}
	e.mu.Unlock()
	if err := e.node.SetSources(id, s.All()); err != nil {
		return e.failure("configure", id, err)
	}
	return nil
}

func (e *Engine) sourcesOf(id replication.StreamID) Sources {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.sources[id]
}

// readFrom lists the other nodes that a read asks for entries. The members come first. Former members follow, because
// they have the entries that new members have yet to fetch.
func (e *Engine) readFrom(id replication.StreamID, config replication.Configuration) []replication.NodeID {
	nodes := e.otherMembers(e.newest(id, config))
	e.responders.latestFirst(nodes)
	for _, n := range e.sourcesOf(id).Former {
		if n != e.cfg.Self && !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// localCopy returns the copy on this node that a read may use, and its key in the storage. Usually that is the replica.
// A former member may also use the copy that it has set aside, because committed entries never change. But that copy
// shows no later entries or trims, so a Local read uses it only if req.Aside is set.
func (e *Engine) localCopy(req ReadRequest) (p *node.Progress, key replication.StreamID, ok bool) {
	if req.Aside {
		c, ok := newestOf(e.node.Aside(req.Stream))
		if !ok || c.Damage != nil {
			return nil, 0, false
		}
		return c.Progress(), c.Key, true
	}
	if p, ok := e.node.Progress(req.Stream); ok || req.Local {
		return p, req.Stream, ok
	}
	if e.Upkeep.IsOverdue(req.Stream) { // the copy may be void, and not yet marked so
		return nil, 0, false
	}
	if c, ok := e.node.InPlace(req.Stream); ok && !c.Void && c.Damage == nil {
		return c.Progress(), c.Key, true
	}
	return nil, 0, false
}

// newestOf returns the newest of the copies, as ordered by Copy.Compare.
func newestOf(copies []node.Copy) (node.Copy, bool) {
	if len(copies) == 0 {
		return node.Copy{}, false
	}
	return slices.MaxFunc(copies, func(a, b node.Copy) int { return describe(a).Compare(describe(b)) }), true
}

// HasCopy reports whether this node has a copy of a stream that is set aside, or damaged.
func (rs *Replicas) HasCopy(id replication.StreamID) bool {
	return len(rs.node.Aside(id)) > 0 || rs.node.Quarantined(id) != nil
}

// inactiveCopies lists the copies of a stream that are set aside here, and its replica if that is damaged.
func (rs *Replicas) inactiveCopies(id replication.StreamID) []node.Copy {
	copies := rs.node.Aside(id)
	if why := rs.node.Quarantined(id); why != nil {
		copies = append(slices.Clip(copies), node.Copy{Key: id, Damage: why})
	}
	return copies
}

// Copies describes the copies of a stream that this node keeps.
func (rs *Replicas) Copies(id replication.StreamID, sizes bool) (list []Copy) {
	for _, c := range rs.inactiveCopies(id) {
		d := describe(c)
		d.Moved = c.Key != id
		if storage, ok := rs.engine.cfg.Storage.(status.Sized); ok && sizes {
			d.Bytes, _ = storage.DiskUsage(c.Key) // an unknown size is shown as 0
		}
		list = append(list, d)
	}
	return list
}

func describe(c node.Copy) Copy {
	if c.Damage != nil {
		return Copy{Stream: c.Stream(), Void: c.Void, Damage: c.Damage.Error()}
	}
	state := c.Log.State
	d := Copy{
		Stream: c.Stream(), Void: c.Void, Config: state.Config, Promised: state.Promised,
		History: state.History.Trimmed(c.Log.Commit),
		First:   state.First, Commit: c.Log.Commit, Tail: c.Log.End().ID, Gaps: len(state.Gaps),
	}
	for _, g := range state.Gaps {
		d.Missing += uint64(g.Hi - g.Lo + 1)
	}
	return d
}

// CopiesAside counts the copies of a stream that are set aside on this node.
func (rs *Replicas) CopiesAside(id replication.StreamID) int { return len(rs.node.Aside(id)) }

// Quarantined returns why the replica on this node takes no part in its stream; nil if it does, or if there is none.
func (rs *Replicas) Quarantined(id replication.StreamID) error { return rs.node.Quarantined(id) }
