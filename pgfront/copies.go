package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// copies is what the replicas of a stream have said about their entries.
type copies struct {
	reports map[replication.NodeID]replication.Report
	first   replication.EntryID // the lowest entry kept
	commit  replication.EntryID // the last one that a replica knows to be committed
}

// copiesOf asks those replicas of a stream that are on connected nodes, and for which asked returns
// true. So it does not wait for nodes that are down.
func (s *Server) copiesOf(ctx context.Context, d catalog.Desc, asked func(replication.NodeID) bool) copies {
	var nodes []replication.NodeID
	for _, n := range d.Config.Nodes() {
		if s.cfg.Alive(n) && asked(n) {
			nodes = append(nodes, n)
		}
	}
	if nodes == nil {
		return copies{}
	}
	return s.copiesOn(ctx, d, nodes)
}

// copiesOn asks the replicas of a stream on these nodes, and waits for those that do not answer.
func (s *Server) copiesOn(ctx context.Context, d catalog.Desc, nodes []replication.NodeID) copies {
	c := copies{reports: s.cfg.Engine.Reports(ctx, d.ID, replication.Configuration{Number: d.Config.Number, Members: nodes})}
	for _, r := range c.reports {
		c.first, c.commit = max(c.first, r.Status.First), max(c.commit, r.Status.Commit)
	}
	return c
}

func anyNode(replication.NodeID) bool { return true }

func (c copies) answers(n replication.NodeID) bool {
	_, ok := c.reports[n]
	return ok
}

// missing returns how many entries a replica has to fetch: all, if it does not exist yet.
func (c copies) missing(n replication.NodeID) uint64 {
	r := c.reports[n].Status
	if r.Flush >= c.commit {
		return r.Missing
	}
	return r.Missing + uint64(c.commit-max(r.Flush, max(c.first, 1)-1))
}

// entries returns how many entries the stream has.
func (c copies) entries() uint64 { return uint64(c.commit + 1 - min(max(c.first, 1), c.commit+1)) }

// sizesOf returns how many bytes a complete copy of each stream takes on a disk; 0 if that is not known.
func (s *Server) sizesOf(ctx context.Context, streams []catalog.Desc, list []copies) []uint64 {
	type question struct {
		node    replication.NodeID
		ids     []replication.StreamID
		streams []int
	}
	var questions []*question
	open := make(map[replication.NodeID]*question)
	for i, d := range streams {
		for n := range list[i].reports {
			if list[i].missing(n) > 0 {
				continue
			}
			q := open[n]
			if q == nil || len(q.ids) == engine.SizesMax {
				q = &question{node: n}
				open[n], questions = q, append(questions, q)
			}
			q.ids, q.streams = append(q.ids, d.ID), append(q.streams, i)
			break
		}
	}
	sizes := make([]uint64, len(streams))
	_ = inParallel(ctx, len(questions), func(i int) { // a node of an older release does not answer
		q := questions[i]
		answer, _ := s.cfg.Engine.Sizes(ctx, q.node, q.ids)
		for k, size := range answer {
			sizes[q.streams[k]] = size
		}
	})
	return sizes
}

// complete reports whether a replica has all entries.
func (c copies) complete() bool {
	for n := range c.reports {
		if c.missing(n) == 0 {
			return true
		}
	}
	return false
}

// count returns how many replicas of d have all entries. One that follows a writer counts although it is some entries behind.
func (c copies) count(snapshot *catalog.Snapshot, d catalog.Desc) (count int) {
	var term replication.Term
	for _, r := range c.reports {
		term = max(term, r.Status.Last)
	}
	for n, r := range c.reports {
		void := r.Config < d.Config.Recovered && !slices.Contains(d.Recovery.Survivors, n)
		follows := r.Status.Remaining > 0 && r.Status.Last == term && r.Status.Missing == 0
		if d.Config.Has(n) && !void && snapshot.StateOf(n) != catalog.NodeDropped && (follows || c.missing(n) == 0) {
			count++
		}
	}
	return count
}

// lackEntries reports whether each of some replicas answers, and has gaps. The replicas may be filling them from
// each other.
func (c copies) lackEntries(nodes []replication.NodeID) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n replication.NodeID) bool { return c.reports[n].Status.Missing == 0 })
}

// namesShown is how many streams a message names.
const namesShown = 5

// someNames lists the first names, and how many there are in addition.
func someNames(names []string) string {
	text := strings.Join(names[:min(len(names), namesShown)], ", ")
	if more := len(names) - namesShown; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
