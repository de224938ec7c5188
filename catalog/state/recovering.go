package state

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Recovering describes a recovery in progress. The stream is stopped: all nodes set their replicas aside, so that the
// replicas do not change while package control/recovery compares them. A StreamResumed ends this state.
type Recovering struct {
	Since replication.EntryID  // the catalog version at which the recovery began; 0 if there is none
	Nodes []replication.NodeID // the nodes whose copies are compared
	// Recoveries counts the recoveries of the catalog since the stream was last running.
	Recoveries uint32
}

// Stale reports whether the catalog itself was recovered. The stream may then have had later configurations than the
// catalog knows.
func (g Recovering) Stale() bool { return g.Recoveries > 0 }

// IsRecovering reports whether a recovery of d is in progress.
func (d Desc) IsRecovering() bool { return d.Recovering.Since > 0 }

// StreamResumed ends the recovery of a stream, which continues with the entries that its nodes have. It has no effect
// unless the stream's recovery began at Since.
type StreamResumed struct {
	ID       replication.StreamID
	Since    replication.EntryID
	Config   replication.Configuration
	Recovery Recovery
	Backfill Backfill
	Kept     replication.EntryID // as in Rewind
	Recorded *Recorded           // nil unless the catalog has missed a record
	Join     api.Join            // as in Archived
}

// StreamFound brings back a stream that was created after the last change in a recovered catalog. A node or the
// archive has its entries. Its name and options are lost.
type StreamFound struct {
	ID   replication.StreamID
	Node replication.NodeID
	Was  *Desc // the description in the node's catalog from before the recovery, or nil
}

// beginRecovery begins the recovery of a stream.
func (f *Fold) beginRecovery(d Desc, nodes []replication.NodeID, stale bool) Outcome {
	d.Recovering = Recovering{Since: f.now.version, Nodes: nodes, Recoveries: d.Recovering.Recoveries}
	if stale {
		d.Recovering.Recoveries++
	}
	f.put(&d)
	return Outcome{Desc: d}
}

// Recovering lists the streams that wait for the end of a recovery.
func (s *Snapshot) Recovering() (list []Desc) {
	for _, d := range s.recovering.Values() {
		list = append(list, *d)
	}
	return list
}

// Remaining lists the nodes that are not dropped.
func (s *Snapshot) Remaining() []replication.NodeID { return Except(s.NodeIDs(), s.dropped) }

func (f *Fold) resume(c *StreamResumed) Outcome {
	old, ok := f.now.byID.Get(c.ID)
	switch {
	case !ok:
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	case !old.IsRecovering() || old.Recovering.Since != c.Since || !f.now.knows(c.Config.Nodes()):
		return Outcome{Desc: *old, Err: ErrMovedOn}
	}
	d := old.completedBy(c.Recorded)
	if from := d.Config.Recovered; c.Config.Recovered != from {
		d.Rewinds = append(slices.Clip(d.Rewinds), Rewind{From: from, Kept: c.Kept})
	}
	d.Config, d.Recovery, d.Backfill, d.Recovering = c.Config, c.Recovery, c.Backfill, Recovering{}
	f.resumeArchive(&d, c)
	f.recoverCounter(old, &d, c)
	d.PendingMove = PendingMove{} // the nodes of the pending move may be lost; Recovery remembers how many there were
	d.Pinned = d.Pinned && slices.Equal(d.Config.Members, old.Config.Members)
	f.load(old, -1)
	f.load(&d, 1)
	f.put(&d)
	return Outcome{Desc: d}
}

// knows reports whether all given nodes are in the catalog.
func (s *Snapshot) knows(nodes []replication.NodeID) bool {
	return !slices.ContainsFunc(nodes, func(n replication.NodeID) bool { return s.nodeIndex(n) < 0 })
}

func (f *Fold) found(e *replication.Entry, c *StreamFound) Outcome {
	var d Desc
	switch old, _ := f.now.byID.Get(c.ID); {
	case f.now.MayHaveLost(c.ID):
		members := []replication.NodeID{c.Node}
		created := &StreamCreated{Name: foundName(c.ID), Members: members, Options: Options{Lease: LeaseDefault}, Owner: rights.Bootstrap}
		out := f.add(e, created, c.ID, replication.Configuration{Number: 1, Members: members})
		if out.Err != nil {
			return out
		}
		d = f.beginRecovery(out.Desc, f.now.Remaining(), true).Desc
	case c.Was != nil && f.now.Undescribed(c.ID): // a node without a description has reported the stream first
		d = *old
	default:
		return Outcome{Err: ErrMovedOn}
	}
	if c.Was != nil {
		f.describe(&d, c.Was)
	}
	return Outcome{Desc: d}
}

func foundName(id replication.StreamID) string { return fmt.Sprintf("lost_and_found_%d", id) }

// Undescribed reports whether a recovery has found a stream's entries but no description of it, and the stream has
// not been usable since.
func (s *Snapshot) Undescribed(id replication.StreamID) bool {
	d, ok := s.byID.Get(id)
	return ok && d.IsRecovering() && d.Config.Recovered == 0 && d.Name == foundName(id) &&
		d.Schema == nil && !d.Shared && d.Consumer == nil
}

// describe copies the columns or the Consumer of a stream's earlier description to the stream that a recovery has
// found. For a consumer, the stream that it reads may be found later by another node, or never.
func (f *Fold) describe(d, was *Desc) {
	f.remove(d)
	d.Schema, d.Shared, d.FormerColumns = was.schemaAfterAbandon(), was.Shared, was.FormerColumns
	if was.Consumer != nil {
		if _, taken := f.now.Consumer(was.Name); !taken {
			d.Name = was.Name
		}
		f.addConsumer(d, *was.Consumer)
		d.doubtPosition()
	}
	f.put(d)
	f.load(d, 1)
}

// MayHaveLost reports whether a stream is missing from the catalog, and has an id that a recovery may have lost.
func (s *Snapshot) MayHaveLost(id replication.StreamID) bool {
	return firstStream < id && id <= max(s.unseen+firstStream, s.lastLost) && !s.Has(id)
}

// Has reports whether the catalog has a stream, including a stream that is still being restored.
func (s *Snapshot) Has(id replication.StreamID) bool {
	_, ok := s.Describe(id)
	return ok || slices.ContainsFunc(s.restoring, func(r restoring) bool { return r.id == id })
}

// HintRecovering says what to do about a recovery that does not end.
const HintRecovering = "Start all remaining nodes. If one is lost for good as well, use DROP NODE … FORCE."
