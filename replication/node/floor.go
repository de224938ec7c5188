package node

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// Mark is a committed entry without its content.
type Mark struct {
	replication.Position
	Term       replication.Term
	AppendedAt int64
}

// Below returns the frozen copy of a stream, if that copy has entries at or below the entry id last.
func (n *Node) Below(stream replication.StreamID, last replication.EntryID) (c Copy, ok bool) {
	c, ok = n.InPlace(stream)
	return c, ok && !c.Void && c.Log.State.Frozen && c.Log.Tail != nil && c.Log.State.First <= last
}

// RaiseTo prepares a survivor of a recovery for Host, so that its log reaches at least a given committed entry, the
// floor. If the frozen copy lacks that entry, or there is no copy, the log is replaced by an empty one that continues
// after the floor. The entries up to the floor must be safe elsewhere. If the replaced copy has entries above the
// floor, they belong to a log that contradicts the floor, so they were never committed.
func (n *Node) RaiseTo(stream replication.StreamID, config replication.Configuration, floor Mark) error {
	if _, running := n.Progress(stream); running || n.Quarantined(stream) != nil {
		return nil
	}
	c, stored := n.InPlace(stream)
	state := c.Log.State
	joins := config.Old != nil && !slices.Contains(config.Old, n.config.Self)
	switch {
	case !stored && !joins && config.Number <= config.Recovered+1: // otherwise it is a new member like any other
		before := replication.Configuration{Number: config.Recovered - 1, Members: []replication.NodeID{n.config.Self}}
		state = replication.State{Config: before, Released: true, Frozen: true}
	case c.Void || !state.Frozen || c.reaches(floor):
		return nil
	}
	if state.Promised < floor.Term {
		state.Promised, state.Claim = floor.Term, replication.ClaimID{}
	}
	state.First, state.Base, state.BaseAt = floor.ID+1, floor.Position, floor.AppendedAt
	state.History, state.Gaps = replication.History{{Term: floor.Term, Start: floor.ID}}, nil
	// Drop the list of past writers. The copy may have missed later writers, whose entries would be credited to the last
	// writer in the list.
	state.Reigns = ""
	n.config.Logger.Warn("a survivor ends before the archive does, and continues after it",
		"stream", stream, "last_entry", c.Log.End().ID, "last_archived_entry", floor.ID)
	return n.write(replication.Write{
		Stream: stream, State: &state, Below: floor.ID + 1, Truncate: true, Above: floor.ID, Commit: floor.ID,
	})
}

// reaches reports whether the log of c has come as far as a committed entry.
func (c Copy) reaches(m Mark) bool {
	state := c.Log.State
	committed := max(c.Log.Commit, state.Base.ID, state.History.Forgotten(state.First))
	return committed >= m.ID || c.Log.End().ID >= m.ID && state.History.TermAt(m.ID) == m.Term
}
