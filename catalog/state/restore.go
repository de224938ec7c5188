package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// A restored stream gets its entries before it gets its name:
//
//  1. An entry of kind RestoreBegun gives the stream an id, and names the node that takes the entries.
//  2. That node writes them (package engine/restore). No name leads to the stream, so no session uses it.
//  3. When they are durable, RestoreDone gives the stream its name. That node is its only old member,
//     and the mover lets the others copy from it.
//  4. Until they have taken over, the stream is Restoring, and cannot be claimed. The move may still be reverted, and
//     a writer would then go on with one disk.
//
// If anything fails before step 3, RestoreAbandoned makes the node delete what it has. If both RestoreDone and
// RestoreAbandoned are appended, only the earlier entry takes effect. So a node that has crashed, and does not know
// whether its RestoreDone is on its way, can abandon the stream when it starts.
//
// In step 2 the node may write the entries to the archive instead (archive.Import), and begin its log after them. The
// stream then gets its name and its archived entries at once, so no reader mistakes those entries for trimmed ones.

// StreamRestored is one step of a restore.
type StreamRestored struct {
	Step        RestoreStep
	ID          replication.StreamID // 0 in RestoreBegun, which allocates the id as StreamCreated does
	Node        replication.NodeID   // RestoreBegun: the node that takes the entries
	Stream      StreamCreated        // RestoreBegun and RestoreDone: the stream to create
	Term        replication.Term     // RestoreDone: the stream's claims use terms above this
	Access      *rights.Access       // RestoreDone: its owner and grants; nil means those of a new stream
	Inheritance Inheritance          // only for RestoreDone
	Location    LocationID           // RestoreDone: where the entries are archived; 0 if they are not
	Extent      Extent               // for RestoreDone: the archived entries
	Lost        LostRanges           // RestoreDone: the abandoned entries within Extent
}

// RestoreStep says which step a StreamRestored is. The numbers are part of the format.
type RestoreStep uint8

const (
	RestoreBegun RestoreStep = iota + 1
	RestoreDone
	RestoreAbandoned
)

// restoring is a stream between RestoreBegun and the step after it.
type restoring struct {
	id   replication.StreamID
	node replication.NodeID
}

func (f *Fold) restored(e *replication.Entry, c *StreamRestored) Outcome {
	if c.Step == RestoreBegun {
		return f.beginRestore(c)
	}
	i := slices.IndexFunc(f.now.restoring, func(r restoring) bool { return r.id == c.ID })
	if i < 0 {
		return Outcome{Err: &api.Error{Op: "restore", Kind: api.KindNoStream, Name: c.Stream.Name, Detail: "The restore was abandoned, or has ended."}}
	}
	r := f.now.restoring[i]
	out := Outcome{Desc: Desc{ID: r.id, Config: replication.Configuration{Number: 1, Members: []replication.NodeID{r.node}}}}
	if c.Step == RestoreDone {
		if out = f.finishRestore(e, c, r); out.Err != nil {
			return out
		}
	} else {
		f.noteGarbage(e, r.id, everything)
	}
	f.now.restoring = slices.Delete(slices.Clone(f.now.restoring), i, i+1)
	return out
}

func (f *Fold) finishRestore(e *replication.Entry, c *StreamRestored, r restoring) Outcome {
	if refused := f.now.checkNew("restore", &c.Stream); refused.Err != nil {
		return refused
	}
	if err := f.now.checkRestoredArchive(c); err != nil {
		return Outcome{Err: err}
	}
	if c.Access != nil && !f.now.rights.Knows(*c.Access) {
		return Outcome{Err: &api.Error{Op: "restore", Kind: api.KindInvalid, Name: c.Stream.Name,
			Detail: "A role that has rights on the stream was dropped."}}
	}
	config := replication.Configuration{Number: firstNumber(c.Term), Members: []replication.NodeID{r.node}}
	if !slices.Equal(c.Stream.Members, config.Members) {
		config = replication.Configuration{Number: config.Number + 1, Members: c.Stream.Members, Old: config.Members}
	}
	out := f.add(e, &c.Stream, r.id, config)
	if out.Err != nil {
		return out
	}
	out.Desc.FormerColumns, out.Desc.Awaited = c.Inheritance.FormerColumns, c.Inheritance.Awaited
	out.Desc.Indexes, out.Desc.FormerRetention = c.Inheritance.Indexes, c.Inheritance.RemovedRetention
	out.Desc.Counted = f.now.restoredCounter(c)
	if c.Access != nil {
		out.Desc.Access = *c.Access
	}
	if config.Old != nil && f.now.cluster >= Version6 {
		out.Desc.PendingMove = PendingMove{Members: config.Members, before: out.Desc.placement()}
		out.Desc.Restoring = len(config.Members) > 1
	}
	if c.Location != 0 {
		out.Desc.Archived = &Archived{Extent: c.Extent, Lost: c.Lost, Location: c.Location, Revision: f.now.Revision()}
	}
	f.put(new(out.Desc))
	return out
}

// checkRestoredArchive returns an error unless the cluster has the archive that a restored stream needs.
func (s *Snapshot) checkRestoredArchive(c *StreamRestored) error {
	if c.Location == 0 {
		return s.checkArchived(c.Stream.Options, nil)
	}
	if _, ok := s.archive.Location(c.Location); !ok {
		return Invalid("The cluster's archive was moved or removed during the restore.", "Repeat the restore.")
	}
	_, err := s.RestoreLocation()
	return err
}

// RestoreLocation returns the location to which a restore may write entries directly. Such entries are never on the
// members' disks, as if they had been evicted, so rule A7 applies.
func (s *Snapshot) RestoreLocation() (Location, error) {
	at, ok := s.archive.Location(s.archive.Current)
	switch {
	case !ok:
		return at, Invalid("The cluster has no archive.", "Set one with ALTER CLUSTER SET (archive = 's3://bucket/prefix').")
	case s.archive.Disputed(at.ID) && s.archive.Timelines.Current() == 0:
		return at, Invalid("A copy or an abandoned history of this cluster has used its archive.",
			"walle.health says what to do. Until then, restore with --to-archive=false.")
	}
	return at, nil
}

// Preview returns the description that a RestoreDone is going to create. It fills in only what the stream's record in
// the archive needs.
func (c *StreamRestored) Preview(s *Snapshot, now time.Time) Desc {
	n := &c.Stream
	return Desc{
		ID: c.ID, Name: n.Name, Config: replication.Configuration{Number: firstNumber(c.Term), Members: n.Members},
		Options: n.Options, CreatedAt: now.UTC(), Regions: n.Regions, Recovery: Recovery{TargetReplicas: n.Replicas},
		Access: *cmp.Or(c.Access, new(s.rights.NewStream(n.owner()))), Schema: n.Schema, Shared: n.Shared,
		FormerColumns: c.Inheritance.FormerColumns, Indexes: c.Inheritance.Indexes, Counted: s.restoredCounter(c),
		FormerRetention: c.Inheritance.RemovedRetention,
	}
}

// mayStayAlone reports whether a Restoring stream has only one member although it should have more, or may go back to
// one because its move can still be reverted. After a recovery it returns false, because the operator has then decided
// to go on with the copies that exist.
func (d Desc) mayStayAlone() bool {
	c := d.Config
	return c.Recovered == 0 && (c.Old != nil || len(c.Members) == 1 && d.Recovery.TargetReplicas > 1)
}

// RestoringDetail explains to a client why a Restoring stream takes no appends.
const RestoringDetail = "The stream is being restored, and its other replicas have not joined yet."

func (f *Fold) beginRestore(c *StreamRestored) Outcome {
	if refused := f.now.checkNew("restore", &c.Stream); refused.Err != nil {
		return refused
	}
	if err := f.now.checkRestoredArchive(c); err != nil {
		return Outcome{Err: err}
	}
	if f.now.StateOf(c.Node) != NodeActive {
		return Outcome{Err: &api.Error{Op: "restore", Kind: api.KindInvalid, Name: c.Stream.Name,
			Detail: "The node of this session takes no new replicas.", Hint: "Connect to another node."}}
	}
	id := f.newID()
	f.now.restoring = append(slices.Clip(f.now.restoring), restoring{id, c.Node})
	return Outcome{Desc: Desc{ID: id}}
}

// RestoresOn lists the streams whose restore a node has begun, and neither finished nor abandoned.
func (s *Snapshot) RestoresOn(node replication.NodeID) (ids []replication.StreamID) {
	for _, r := range s.restoring {
		if r.node == node {
			ids = append(ids, r.id)
		}
	}
	return ids
}

// forgetRestores forgets the streams that a dropped node was restoring, since that node never comes back.
func (f *Fold) forgetRestores(node replication.NodeID) {
	f.now.restoring = slices.DeleteFunc(slices.Clone(f.now.restoring), func(r restoring) bool { return r.node == node })
}
