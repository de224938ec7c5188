package state

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// A stream that has lost a majority of its replicas for good goes on with the remaining ones, its
// survivors. Entries that only the others had are lost. So the next configuration need not share a
// majority with the one before, and all other replicas are void: one that comes back must not count,
// because its entries and promises contradict those of the survivors.

// StreamRecovered begins the recovery of a stream from its survivors. Before Version6 it makes them
// the members at once. As StreamMoved, it has no effect unless the present configuration has number From.
type StreamRecovered struct {
	ID        replication.StreamID
	Named     string // as in StreamDropped
	From      replication.ConfigNumber
	Survivors []replication.NodeID
}

// Recovery is what remains of a stream's last recovery, which began configuration Config.Recovered: the nodes whose
// replicas still count, and the number of replicas to grow back to. A stream that was created with too few nodes has a
// TargetReplicas too.
type Recovery struct {
	Survivors      []replication.NodeID // nil: never
	TargetReplicas int                  // how many the stream should have, while it has fewer; otherwise 0
}

func (f *Fold) recoverStream(c *StreamRecovered) Outcome {
	old, ok := f.meant(c.ID, c.Named)
	switch {
	case !ok:
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	case old.Config.Number != c.From:
		return Outcome{Desc: *old, Err: ErrMovedOn}
	case f.now.cluster >= Version6 && len(c.Survivors) > 0 && f.now.knows(c.Survivors):
		return f.beginRecovery(*old, c.Survivors, false)
	case len(c.Survivors) == 0 || len(c.Survivors) > SurvivorsMax || slices.ContainsFunc(c.Survivors, func(n replication.NodeID) bool { return !old.Config.Has(n) }):
		return Outcome{Desc: *old, Err: Invalid("Only members of the stream can be its survivors.", "")}
	}
	d := old.survivedBy(c.Survivors, c.From+1)
	f.replace(old, &d)
	return Outcome{Desc: d}
}

// SurvivorsMax is how many survivors a stream can go on with. All of them have to take part in its first
// claim, because each may be the only one with an acknowledged entry. Of two, a majority is both.
const SurvivorsMax = 2

// survivedBy returns d as it goes on with its survivors.
func (d Desc) survivedBy(survivors []replication.NodeID, number replication.ConfigNumber) Desc {
	d.Recovery = Recovery{Survivors: survivors, TargetReplicas: max(d.Recovery.TargetReplicas, len(d.Config.Members))}
	d.Config = replication.Configuration{Number: number, Members: slices.Sorted(slices.Values(survivors)), Recovered: number}
	d.Pinned = false
	return d
}

// Voids reports whether a replica that node n has from before the recovery must not count.
func (r Recovery) Voids(n replication.NodeID) bool {
	return r.Survivors != nil && !slices.Contains(r.Survivors, n)
}

// after returns r after the stream got configuration c, from a statement or not.
func (r Recovery) after(c replication.Configuration, stated bool) Recovery {
	switch {
	case r.TargetReplicas == 0:
	case c.Old == nil && len(c.Members) >= r.TargetReplicas:
		r.TargetReplicas = 0
	case c.Old != nil && stated: // if this is taken back, the stream shall still get as many
		r.TargetReplicas = len(c.Members)
	}
	return r
}

// Survivors finds the nodes that a statement names.
func (s *Snapshot) Survivors(names []string) (members []replication.NodeID, err error) {
	for _, name := range names {
		n, ok := s.Node(name)
		switch {
		case !ok:
			return nil, Invalid(fmt.Sprintf("There is no node %q.", name), s.NodesHint())
		case slices.Contains(members, n.ID):
			return nil, Invalid(fmt.Sprintf("Node %q is named twice.", name), "")
		}
		members = append(members, n.ID)
	}
	return members, nil
}
