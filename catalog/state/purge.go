package state

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// PurgeIntervalSet sets how often each node purges its files: see package control/purge. It needs Version11.
type PurgeIntervalSet struct {
	Interval time.Duration // 0: only on request
}

// NodePurged says that a node's files have nothing that was trimmed or dropped before a time. It needs Version11.
type NodePurged struct {
	Node replication.NodeID
	UpTo int64 // in µs since 1970
}

// purgeTimes is what the catalog keeps of a node's purges, in µs since 1970.
type purgeTimes struct {
	upTo  int64 // 0 if the node has never completed one
	since int64 // the node's deadline counts from here: upTo, or when it joined, or when the interval changed
}

// Purged is how far a node is purged.
type Purged struct {
	Node     Node
	UpTo     time.Time // zero if it has never completed a purge
	Deadline time.Time // for the end of its next purge; zero without an interval
}

// IsLate reports whether the node has missed its deadline.
func (p Purged) IsLate(now time.Time) bool { return !p.Deadline.IsZero() && now.After(p.Deadline) }

// PurgeInterval returns the time between two purges of a node; 0 if there are none but on request.
func (s *Snapshot) PurgeInterval() time.Duration { return s.purgeInterval }

// Purges lists the nodes that are not dropped, by name. A purge begins within one interval, and has another one to end.
func (s *Snapshot) Purges() (list []Purged) {
	for _, n := range s.nodes {
		if n.state == NodeDropped {
			continue
		}
		p := Purged{Node: n.Node}
		if n.purged.upTo != 0 {
			p.UpTo = time.UnixMicro(n.purged.upTo)
		}
		if s.purgeInterval > 0 {
			p.Deadline = time.UnixMicro(n.purged.since).Add(s.purgeInterval).Add(s.purgeInterval)
		}
		list = append(list, p)
	}
	return list
}

func (f *Fold) setPurgeInterval(e *replication.Entry, c *PurgeIntervalSet) Outcome {
	if c.Interval == f.now.purgeInterval { // a script that repeats the statement must not put off the alert
		return Outcome{}
	}
	f.now.purgeInterval, f.now.nodes = c.Interval, slices.Clone(f.now.nodes)
	for i := range f.now.nodes {
		f.now.nodes[i].purged.since = e.AppendedAt
	}
	return Outcome{}
}

// announceAt is announce, and gives a node that joins the full time for its first purge.
func (f *Fold) announceAt(e *replication.Entry, c *NodeAnnounced) Outcome {
	joins := f.now.nodeIndex(c.Node.ID) < 0
	out := f.announce(c)
	if joins && f.now.purgeInterval > 0 {
		f.setPurgeTimes(c.Node.ID, purgeTimes{since: e.AppendedAt})
	}
	return out
}

// notePurge also takes an earlier time than the last one, which may be from a clock that was ahead.
func (f *Fold) notePurge(c *NodePurged) Outcome {
	f.setPurgeTimes(c.Node, purgeTimes{upTo: c.UpTo, since: c.UpTo})
	return Outcome{}
}

func (f *Fold) setPurgeTimes(id replication.NodeID, times purgeTimes) {
	if i := f.now.nodeIndex(id); i >= 0 {
		f.now.nodes = slices.Clone(f.now.nodes)
		f.now.nodes[i].purged = times
	}
}

func (ch *PurgeIntervalSet) format(c *coder) { uvarint(c, &ch.Interval) }

func (ch *NodePurged) format(c *coder) {
	fixed64(c, &ch.Node)
	uvarint(c, &ch.UpTo)
}

// purges is their part of a saved fold.
func (c *coder) purges(s *Snapshot, nodes []stateNode) {
	uvarint(c, &s.purgeInterval)
	for i := range nodes {
		uvarint(c, &nodes[i].purged.upTo)
		uvarint(c, &nodes[i].purged.since)
	}
}
