package state

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// PurgeIntervalSet sets how often each node purges its files: see package control/purge. It needs Version11.
type PurgeIntervalSet struct {
	Interval time.Duration // 0 means only on request
}

// NodePurged says that a node's files no longer contain anything that was trimmed or dropped before UpTo. It needs
// Version11.
type NodePurged struct {
	Node replication.NodeID
	UpTo int64 // in µs since 1970
}

// purgeTimes is what the catalog keeps of a node's purges, in µs since 1970.
type purgeTimes struct {
	upTo  int64 // as in NodePurged; 0 if the node has never completed a purge
	since int64 // the start of the node's deadline: upTo, or when it joined, or when the interval changed
}

// Purged is the state of a node's purges.
type Purged struct {
	Node     Node
	UpTo     time.Time // zero if the node has never completed a purge
	Deadline time.Time // when the next purge must have ended; zero if no interval is set
}

// IsLate reports whether the node has missed its deadline.
func (p Purged) IsLate(now time.Time) bool { return !p.Deadline.IsZero() && now.After(p.Deadline) }

// PurgeInterval returns the time between two purges of a node; 0 if nodes purge only on request.
func (s *Snapshot) PurgeInterval() time.Duration { return s.purgeInterval }

// Purges lists the state of each node that is not dropped, sorted by name. The deadline allows two intervals: one
// until the purge begins, and one for the purge itself.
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
	if c.Interval == f.now.purgeInterval { // a script that repeats the statement must not postpone the alert
		return Outcome{}
	}
	f.now.purgeInterval, f.now.nodes = c.Interval, slices.Clone(f.now.nodes)
	for i := range f.now.nodes {
		f.now.nodes[i].purged.since = e.AppendedAt
	}
	return Outcome{}
}

// announceAt is like announce, but also starts the deadline for a new node's first purge.
func (f *Fold) announceAt(e *replication.Entry, c *NodeAnnounced) Outcome {
	joins := f.now.nodeIndex(c.Node.ID) < 0
	out := f.announce(c)
	if joins && f.now.purgeInterval > 0 {
		f.setPurgeTimes(c.Node.ID, purgeTimes{since: e.AppendedAt})
	}
	return out
}

// notePurge records a purge. It accepts a time before the recorded one, because the recorded time may come from a
// clock that was ahead.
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

// purges reads or writes the interval and the times of purges in a saved fold.
func (c *coder) purges(s *Snapshot, nodes []stateNode) {
	uvarint(c, &s.purgeInterval)
	for i := range nodes {
		uvarint(c, &nodes[i].purged.upTo)
		uvarint(c, &nodes[i].purged.since)
	}
}
