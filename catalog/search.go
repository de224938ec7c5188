package catalog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A recovered catalog may have lost streams, and any remaining node may have their entries. So the recovery is not over
// until each of these nodes has searched its disk, even if the catalog knows no stream that could wait for them.

// nodeSearched says that a node has followed a recovery of the catalog, and named all lost streams of which it has entries.
type nodeSearched struct {
	Node   replication.NodeID
	Unseen replication.StreamID // identifies the recovery, as in Snapshot
}

func (c *nodeSearched) encode(e *encoder) {
	e.fixed64(uint64(c.Node))
	e.uvarint(uint64(c.Unseen))
}

func (c *nodeSearched) decode(d *decoder) {
	c.Node = replication.NodeID(d.fixed64())
	c.Unseen = replication.StreamID(d.uvarint())
}

func (f *fold) searched(c *nodeSearched) outcome {
	if c.Unseen == f.now.unseen {
		f.now.unsearched = except(f.now.unsearched, []replication.NodeID{c.Node})
	}
	return outcome{}
}

// Searching describes the recovery of the catalog like that of a stream, while it waits for nodes to search their disks.
func (s *Snapshot) Searching() (d Desc, ok bool) {
	d = s.systemDesc()
	d.Gathering = Gathering{Since: s.version, Nodes: s.unsearched, Recoveries: 1}
	return d, s.awaited(d) != nil
}

// search gives names to the streams of which this node has a copy, and which s has lost. It reports whether that is
// done. A copy without entries counts too: its terms are fencing tokens, and a new stream would issue them again.
func (c *Catalog) search(ctx context.Context, s *Snapshot) (done bool) {
	undone := cmp.Or(c.undone.Load(), s)
	for _, id := range slices.Sorted(slices.Values(c.cfg.Engine.Stored())) {
		was, _ := undone.byID.Get(id)
		news := s.mayHaveLost(id) || was != nil && s.undescribed(id)
		if !news || !slices.ContainsFunc(c.cfg.Engine.Copies(id, false), engine.Copy.Usable) {
			continue
		}
		switch out, err := c.propose(ctx, "create", &streamFound{ID: id, Node: c.cfg.Self.ID, Was: was}); {
		case err == nil:
			c.cfg.Logger.Warn("the recovered catalog had lost a stream, which is added again", "stream", out.desc.Name)
		case err != error(errMovedOn) && engine.KindOf(err) != engine.KindExists:
			return false
		}
	}
	c.dropUndone()
	if !slices.Contains(s.unsearched, c.cfg.Self.ID) {
		return true
	}
	_, err := c.propose(ctx, "alter", &nodeSearched{Node: c.cfg.Self.ID, Unseen: s.unseen})
	return err == nil
}

// MayHaveLostConsumers reports whether a stream was restored or recovered, or the catalog was. A consumer that is
// missing may then have existed, and have had entries to read.
func (s *Snapshot) MayHaveLostConsumers(d Desc) bool {
	restored := d.Config.Number >= firstNumber(RestoreMargin)
	return restored || d.Config.Recovered != 0 || s.system.Recovered != 0
}

// awaitRemaining returns once all remaining nodes have followed a recovery of the catalog. Until then no stream may be
// dropped, because it is not known which have entries. Nor may one be created: if the catalog is recovered again, from a node
// that has missed this recovery, the same ids are given out again.
func (c *Catalog) awaitRemaining(ctx context.Context) error {
	for late := time.After(gatherPatience); ; {
		replaced, s := c.Watch(), c.Snapshot()
		d, waits := s.awaitsRemaining()
		if !waits {
			return nil
		}
		select {
		case <-replaced:
		case <-late:
			return &engine.Error{Op: "read", Kind: engine.KindNoQuorum, Stream: d.ID, Name: d.Name, Detail: c.GatheringDetail(s, d), Hint: HintGathering}
		case <-ctx.Done():
			return c.ended(ctx, "read")
		}
	}
}

// awaitsRemaining returns a stream that waits for the end of the catalog's recovery, or else the catalog if that does.
func (s *Snapshot) awaitsRemaining() (Desc, bool) {
	for _, d := range s.gathering.Values() {
		if d.Gathering.Stale() {
			return *d, true
		}
	}
	return s.Searching()
}
