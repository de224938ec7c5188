package state

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// A stream that has permanently lost a majority of its replicas continues with the remaining ones, which are called
// its survivors. Entries that only the other replicas had are lost. The next configuration need not share a majority
// with the previous one. So all other replicas are void: if one comes back, it must not take part, because its
// entries and promises contradict those of the survivors.

// StreamRecovered begins the recovery of a stream from its survivors. Before Version6 it makes the survivors the
// members at once. Like StreamMoved, it has no effect unless the current configuration has number From.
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
	Survivors      []replication.NodeID // nil if the stream was never recovered
	TargetReplicas int                  // the wanted number of replicas, while the stream has fewer; otherwise 0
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

// SurvivorsMax is the most survivors with which a stream can continue. All survivors have to take part in the
// stream's first claim, because each may be the only one with some acknowledged entry. With at most two members, a
// majority is all of them.
const SurvivorsMax = 2

// survivedBy returns d with its survivors as the only members, in a configuration with the given number.
func (d Desc) survivedBy(survivors []replication.NodeID, number replication.ConfigNumber) Desc {
	d.Recovery = Recovery{Survivors: survivors, TargetReplicas: max(d.Recovery.TargetReplicas, len(d.Config.Members))}
	d.Config = replication.Configuration{Number: number, Members: slices.Sorted(slices.Values(survivors)), Recovered: number}
	d.Pinned = false
	return d
}

// Voids reports whether node n's replica from before the recovery is void, because n is not among the survivors.
func (r Recovery) Voids(n replication.NodeID) bool {
	return r.Survivors != nil && !slices.Contains(r.Survivors, n)
}

// Recovery.after returns r updated for the stream's new configuration c. The parameter stated is true if a statement
// asked for c.
func (r Recovery) after(c replication.Configuration, stated bool) Recovery {
	switch {
	case r.TargetReplicas == 0:
	case c.Old == nil && len(c.Members) >= r.TargetReplicas:
		r.TargetReplicas = 0
	case c.Old != nil && stated: // the stream must still get this number of replicas if the move is reverted
		r.TargetReplicas = len(c.Members)
	}
	return r
}

// Survivors returns the ids of the nodes that a statement names as survivors.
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
