package state

import (
	"fmt"

	"github.com/walle-log/walle/replication"
)

// savedLists holds, as plain lists, the parts of a saved fold that a Fold keeps in trees and sets.
type savedLists struct {
	nodes   []stateNode
	streams []*Desc
	seen    []RequestID
	garbage []Garbage
	pending []PendingChange
}

// fold reads or writes a saved fold. Like an entry, a saved fold begins with the cluster version.
func (c *coder) fold(f *Fold, lists *savedLists) {
	s := &f.now
	fixed8(c, &s.cluster)
	uvarint(c, &s.version)
	repeated(c, &lists.nodes, 12, func(n *stateNode) {
		c.node(&n.Node)
		if c.as >= VersionMembership {
			fixed8(c, &n.state)
		}
	})
	repeated(c, &lists.streams, 6, func(d **Desc) {
		if c.reading {
			*d = new(Desc)
		}
		c.desc(*d)
	})
	repeated(c, &lists.seen, 8, func(r *RequestID) { fixed64(c, r) })
	if c.as >= VersionMembership {
		c.configuration(&s.system)
		c.members(&s.dropped)
	}
	if c.as >= VersionPlacement {
		c.recovery(&s.recovery)
		uvarint(c, &s.unseen)
		fixed64(c, &f.chain)
		repeated(c, &s.clusters, 10, c.cluster)
		repeated(c, &s.restoring, 9, func(r *restoring) {
			uvarint(c, &r.id)
			fixed64(c, &r.node)
		})
	}
	if c.as >= VersionRoles {
		c.rights(&s.rights)
	}
	if c.as >= Version6 {
		uvarint(c, &s.widest)
		c.backfill(&s.backfill)
		repeated(c, &s.nameChanges, 6, c.nameChange)
		c.members(&s.unsearched)
		uvarint(c, &s.lastLost)
	}
	if c.as >= Version7 {
		c.archive(&s.archive)
		repeated(c, &lists.garbage, 5, c.garbage)
	}
	if c.as >= Version9 {
		repeated(c, &lists.pending, 10, c.pendingChange)
	}
	if c.as >= Version10 {
		c.string(&s.home)
	}
	if c.as >= Version11 {
		uvarint(c, &s.backup.AsOf)
		uvarint(c, &s.backup.MaxAge)
		c.purges(s, lists.nodes)
	}
	if c.as >= Version12 {
		uvarint(c, &s.skipped)
	}
	if c.as >= Version14 {
		c.strings(&s.backup.Directories)
		repeated(c, &s.preparations, 17, c.preparation)
	}
}

func (c *coder) nameChange(n *NameChange) {
	c.time(&n.At)
	uvarint(c, &n.ID)
	c.time(&n.Created)
	c.string(&n.From)
	c.string(&n.To)
	uvarint(c, &n.Column)
}

// Encode returns the saved form of f.
func (f *Fold) Encode() []byte {
	lists := savedLists{nodes: f.now.nodes, streams: f.now.byID.Values(), seen: f.seen.inOrder(), garbage: f.now.Garbage(),
		pending: f.now.PendingChanges()}
	return encode(f.now.cluster, func(c *coder) { c.fold(f, &lists) })
}

// LoadFold returns the fold that Encode has saved, in a cluster with these founders.
func LoadFold(buf []byte, founders []Node) (*Fold, error) {
	f, err := decodeFold(buf)
	if err != nil {
		return nil, err
	}
	if f.now.system.Members == nil { // saved before the system stream's members could change
		f.now.system = SystemConfiguration(founders)
	}
	return f, nil
}

// RenewNames makes the name of every stream count as new (Desc.Named). It is for a fold that was just loaded from
// another node: in the changes that this node has missed, a stream may have lost its name and got it back.
func (f *Fold) RenewNames() {
	f.now.byID.Scan(func(_ replication.StreamID, d *Desc) bool {
		d.Named = f.now.version
		return true
	})
}

// decodeFold is the inverse of Encode.
func decodeFold(buf []byte) (*Fold, error) {
	if len(buf) == 0 {
		return nil, ErrMalformed
	}
	as := ClusterVersion(buf[0])
	if as < VersionFirst || as > VersionNewest {
		return nil, fmt.Errorf("saved catalog of cluster version %d, this program knows up to %d", as, VersionNewest)
	}
	f := NewFold(nil)
	var lists savedLists
	if err := decode(as, buf, func(c *coder) { c.fold(f, &lists) }); err != nil {
		return nil, err
	}
	for _, n := range lists.nodes {
		f.putNode(n.Node)
		f.now.nodes[f.now.nodeIndex(n.ID)] = n
	}
	for _, d := range lists.streams {
		if err := f.restore(d); err != nil {
			return nil, err
		}
	}
	for _, g := range lists.garbage {
		f.now.garbage.Set(g.Stream, g)
	}
	for _, p := range lists.pending {
		f.now.pending.Set(p.ID, p)
	}
	for _, r := range lists.seen {
		f.seen.add(r)
	}
	return f, nil
}

// restore adds a saved stream. Its members must be known.
func (f *Fold) restore(s *Desc) error {
	for _, m := range s.Config.Nodes() {
		if f.now.nodeIndex(m) < 0 {
			return fmt.Errorf("%w: stream %d lies on unknown node %v", ErrMalformed, s.ID, m)
		}
	}
	f.put(s)
	f.load(s, 1)
	return nil
}
