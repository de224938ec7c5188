package cluster

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Copies is what the replicas of a stream have said about their entries.
type Copies struct {
	Reports map[replication.NodeID]replication.Report
	first   replication.EntryID // the lowest entry that the replicas keep
	commit  replication.EntryID // the last entry that some replica knows to be committed
}

// CopiesOf asks a stream's replicas what they hold. It asks only the connected nodes that the given function selects,
// so it does not wait for nodes that are down.
func (v *View) CopiesOf(ctx context.Context, d state.Desc, asked func(replication.NodeID) bool) Copies {
	var nodes []replication.NodeID
	for _, n := range d.Config.Nodes() {
		if v.Alive(n) && asked(n) {
			nodes = append(nodes, n)
		}
	}
	if nodes == nil {
		return Copies{}
	}
	return v.CopiesOn(ctx, d, nodes)
}

// CopiesOn asks the replicas of a stream on these nodes, and waits for those that do not answer.
func (v *View) CopiesOn(ctx context.Context, d state.Desc, nodes []replication.NodeID) Copies {
	c := Copies{Reports: v.Engine.Reports(ctx, d.ID, replication.Configuration{Number: d.Config.Number, Members: nodes})}
	for _, r := range c.Reports {
		c.first, c.commit = max(c.first, r.Status.First), max(c.commit, r.Status.Commit)
	}
	return c
}

// AnyNode makes CopiesOf ask all replicas.
func AnyNode(replication.NodeID) bool { return true }

// Answers reports whether the replica on a node has answered.
func (c Copies) Answers(n replication.NodeID) bool {
	_, ok := c.Reports[n]
	return ok
}

// Missing returns how many entries the replica on a node has to fetch. If the replica does not exist yet, that is all
// entries.
func (c Copies) Missing(n replication.NodeID) uint64 {
	r := c.Reports[n].Status
	if r.Flush >= c.commit {
		return r.Missing
	}
	return r.Missing + uint64(c.commit-max(r.Flush, max(c.first, 1)-1))
}

// Entries returns how many entries a complete replica has. Evicted ones do not count.
func (c Copies) Entries() uint64 { return uint64(c.commit + 1 - min(max(c.first, 1), c.commit+1)) }

// SizesOf returns how many bytes a complete copy of each stream takes on a disk; 0 if that is not known.
func (v *View) SizesOf(ctx context.Context, streams []state.Desc, list []Copies) []uint64 {
	type question struct {
		node    replication.NodeID
		ids     []replication.StreamID
		streams []int
	}
	var questions []*question
	open := make(map[replication.NodeID]*question)
	for i, d := range streams {
		for n := range list[i].Reports {
			if list[i].Missing(n) > 0 {
				continue
			}
			q := open[n]
			if q == nil || len(q.ids) == rpc.MaxStreams {
				q = &question{node: n}
				open[n], questions = q, append(questions, q)
			}
			q.ids, q.streams = append(q.ids, d.ID), append(q.streams, i)
			break
		}
	}
	sizes := make([]uint64, len(streams))
	_ = InParallel(ctx, len(questions), func(i int) {
		q := questions[i]
		answer, _ := v.Engine.Status.Sizes(ctx, q.node, q.ids)
		for k, size := range answer {
			sizes[q.streams[k]] = size
		}
	})
	return sizes
}

// Complete reports whether some replica has all committed entries. A long enough log is not sufficient: if it is from
// an earlier term, the entries after its own commit point may differ from the committed ones.
func (c Copies) Complete() bool {
	term := c.lastTerm()
	for n, r := range c.Reports {
		if c.Missing(n) == 0 && (r.Status.Last == term || r.Status.Commit >= c.commit) {
			return true
		}
	}
	return false
}

// lastTerm returns the term of the newest log.
func (c Copies) lastTerm() (term replication.Term) {
	for _, r := range c.Reports {
		term = max(term, r.Status.Last)
	}
	return term
}

// Count returns how many replicas of d have all entries. A replica that is following a writer counts even if it lags
// by a few entries.
func (c Copies) Count(snapshot *state.Snapshot, d state.Desc) (count int) {
	term := c.lastTerm()
	for n, r := range c.Reports {
		void := r.Config < d.Config.Recovered && !slices.Contains(d.Recovery.Survivors, n)
		follows := r.Status.Remaining > 0 && r.Status.Last == term && r.Status.Missing == 0
		if d.Config.Has(n) && !void && snapshot.StateOf(n) != state.NodeDropped && (follows || c.Missing(n) == 0) {
			count++
		}
	}
	return count
}

// LackEntries reports whether all the given replicas have answered and have gaps. They may be filling the gaps from
// each other.
func (c Copies) LackEntries(nodes []replication.NodeID) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n replication.NodeID) bool { return c.Reports[n].Status.Missing == 0 })
}
