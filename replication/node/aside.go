package node

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// Copy is a replica that is set aside, which means that it no longer takes part in its stream. It stays on the disk and
// never changes. It has no state machine, so it promises and acknowledges nothing. But other replicas can still fetch
// its entries (replication.Sources).
//
// A copy that a recovery has frozen (see Freeze) stays set aside after a restart. Any other copy that is stored under
// its stream's id runs as a replica again after a restart, until the node has read the catalog. That is safe, as it is
// for the replica of a node that was down: either the copy has missed no recovery, or it is void and no other copy
// depends on it.
type Copy struct {
	// Key is the id under which the storage keeps the copy. That is its stream's id, until MoveVoid has moved it.
	Key    replication.StreamID
	Log    replication.Loaded
	Damage error // why it cannot be loaded; Log is zero then
	// Void says that the stream has continued without this copy after the loss of a majority. The copy's entries and
	// promises may contradict those of the members, so it never becomes a replica again. A copy of entries that were
	// cut off the end of a replica is void too: see IsTail.
	Void bool

	// The field unreadable is 0, unless an attempt to duplicate this copy could not read a batch. It is then the first
	// entry of that batch.
	unreadable replication.EntryID
}

// Stream is the stream of which c is a copy.
func (c Copy) Stream() replication.StreamID { return StreamOf(c.Key) }

// IsUnreadable reports whether an attempt to duplicate c has met entries that it could not read.
func (c Copy) IsUnreadable() bool { return c.unreadable > 0 }

// Progress says how much of the log c holds.
func (c Copy) Progress() *Progress {
	p, end := &Progress{}, c.Log.End().ID
	p.publish(reached{first: c.Log.State.First, commit: c.Log.Commit, flush: end, tail: end, gaps: c.Log.State.Gaps})
	return p
}

// holds reports whether c should have an entry.
func (c Copy) holds(id replication.EntryID) bool {
	return c.Log.Tail != nil && c.Log.State.First <= id && id <= c.Log.Tail.ID && !inGap(c.Log.State.Gaps, id)
}

func inGap(gaps []replication.Gap, id replication.EntryID) bool {
	return slices.ContainsFunc(gaps, func(g replication.Gap) bool { return g.Lo <= id && id <= g.Hi })
}

// Aside lists the copies of a stream that are set aside on this node. The caller must not change the list.
func (n *Node) Aside(stream replication.StreamID) []Copy {
	list, _ := n.shardOf(stream).aside.Load(stream)
	copies, _ := list.([]Copy)
	return copies
}

// InPlace returns the copy that is set aside under the stream's own id, where its replica would be stored.
func (n *Node) InPlace(stream replication.StreamID) (Copy, bool) {
	for _, c := range n.Aside(stream) {
		if c.Key == stream {
			return c, true
		}
	}
	return Copy{}, false
}

// addCopy adds c to the copies of its stream, or replaces the one with its key.
func (n *Node) addCopy(c Copy) {
	n.asideMu.Lock()
	defer n.asideMu.Unlock()
	others := slices.DeleteFunc(slices.Clone(n.Aside(c.Stream())), func(o Copy) bool { return o.Key == c.Key })
	n.shardOf(c.Stream()).aside.Store(c.Stream(), append(others, c))
}

// removeCopy forgets the copy with a key, and reports whether there was one.
func (n *Node) removeCopy(key replication.StreamID) bool {
	n.asideMu.Lock()
	defer n.asideMu.Unlock()
	stream := StreamOf(key)
	all := n.Aside(stream)
	others := slices.DeleteFunc(slices.Clone(all), func(c Copy) bool { return c.Key == key })
	if len(others) == 0 {
		n.shardOf(stream).aside.Delete(stream)
	} else {
		n.shardOf(stream).aside.Store(stream, others)
	}
	return len(others) < len(all)
}

// SetAside stops the replica of a stream, and keeps its data as a Copy. A damaged replica stays in quarantine.
func (n *Node) SetAside(stream replication.StreamID) error { return n.setAside(stream, false, always) }

// Freeze sets the replica of a stream aside for a recovery, and records that durably. It also freezes a copy that is
// already set aside. Without the durable record, the copy would run again after a restart, unaware of the recovery. It
// would then accept entries and trims from the replicas that the recovery has left out.
func (n *Node) Freeze(stream replication.StreamID) error {
	if err := n.SetAside(stream); err != nil {
		return err
	}
	c, ok := n.InPlace(stream)
	if !ok || c.Void || c.Damage != nil || c.Log.State.Frozen {
		return nil
	}
	c.Log.State.Frozen = true
	if err := n.write(replication.Write{Stream: stream, State: &c.Log.State, Commit: c.Log.Commit}); err != nil {
		return err
	}
	n.addCopy(c)
	return nil
}

// SetVoid permanently sets aside the replica of a stream, unless it has promised a term in the configuration with the
// given number or a later one. A copy that is already set aside is marked void under the same condition.
func (n *Node) SetVoid(stream replication.StreamID, number replication.ConfigNumber) error {
	if c, ok := n.InPlace(stream); ok && c.Log.State.Config.Number < number {
		c.Void = true
		n.addCopy(c)
	}
	return n.setAside(stream, true, func(r *replication.Replica) bool { return r.State().Config.Number < number })
}

func (n *Node) setAside(stream replication.StreamID, void bool, is func(*replication.Replica) bool) error {
	m, err := n.stopReplica(stream, is)
	if m == nil || m.State().Promised == 0 && m.Tail().ID == 0 { // it has stored nothing
		return err
	}
	if err := n.write(replication.Write{Stream: stream}); err != nil {
		return err
	}
	r, err := n.load(stream)
	if err != nil {
		return err
	}
	c := Copy{Key: stream, Log: r.log, Damage: r.damage, Void: void}
	c.Log.Commit = max(c.Log.Commit, m.Commit())
	n.addCopy(c)
	n.config.Logger.Info("a copy is set aside", "stream", stream, "last_entry", m.Tail().ID, "void", void)
	return nil
}

// fetchFromCopy starts to answer e from a copy that is set aside, and reports whether it did. It does so if e asks
// for entries to fill a gap, and this node's replica r cannot supply them. r may be nil. If several copies have the
// entries, it picks one at random, since perhaps only one of them matches the asker's chain.
func (s *shard) fetchFromCopy(r *replica, e *replication.Envelope) bool {
	m, ok := e.Msg.(replication.Fetch)
	if !ok || m.Term != 0 || m.From == 0 || m.From > m.To || r != nil && m.To <= r.machine.Commit() && !inGap(r.machine.State().Gaps, m.To) {
		return false
	}
	copies := slices.DeleteFunc(slices.Clone(s.node.Aside(e.Stream)), func(c Copy) bool { return !c.holds(m.To) })
	if len(copies) == 0 {
		return false
	}
	c, request := copies[s.node.config.Random()%uint64(len(copies))], *e
	s.reads = append(s.reads, readJob{owner: &replica{shard: s, gone: true, fetch: &request}, read: replication.ReadFromCopy(s.now, c.Key, c.Log.State, m)})
	return true
}
