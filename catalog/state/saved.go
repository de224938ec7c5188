package state

import (
	"fmt"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// A fold is saved in the format of its cluster version:
//
//	| cluster version | version | nodes | streams | requests seen | system stream, dropped nodes | its recovery, ids left out, chain | other clusters |
//	| restores | rights | replicas of the system stream, its handover | name changes | nodes that have not searched |
//	| last id that may be lost |
//
// Everything is encoded as in an entry (change.go).

// Encode returns the saved form of f.
func (f *Fold) Encode() []byte {
	e := &encoder{as: f.now.cluster}
	e.byte(byte(f.now.cluster))
	e.uvarint(uint64(f.now.version))
	e.uvarint(uint64(len(f.now.nodes)))
	for i := range f.now.nodes {
		e.node(&f.now.nodes[i].Node)
		if e.as >= VersionMembership {
			e.byte(byte(f.now.nodes[i].state))
		}
	}
	e.uvarint(uint64(f.now.byID.Len()))
	f.now.byID.Scan(func(_ replication.StreamID, d *Desc) bool {
		e.desc(d)
		return true
	})
	seen := f.seen.inOrder()
	e.uvarint(uint64(len(seen)))
	for _, r := range seen {
		e.fixed64(uint64(r))
	}
	if e.as >= VersionMembership {
		e.configuration(f.now.system)
		e.members(f.now.dropped)
	}
	if e.as >= VersionPlacement {
		e.recovery(f.now.recovery)
		e.uvarint(uint64(f.now.unseen))
		e.fixed64(uint64(f.chain))
		e.clusters(f.now.clusters)
		e.restoring(f.now.restoring)
	}
	if e.as >= VersionRoles {
		e.rights(f.now.rights)
	}
	if e.as >= Version6 {
		e.uvarint(uint64(f.now.widest))
		e.backfill(f.now.backfill)
		e.nameChanges(f.now.nameChanges)
		e.members(f.now.unsearched)
		e.uvarint(uint64(f.now.lastLost))
	}
	return e.buf
}

// LoadFold returns the fold that Encode has saved, in a cluster with these founders.
func LoadFold(buf []byte, founders []Node) (*Fold, error) {
	f, err := decodeFold(buf)
	if err != nil {
		return nil, err
	}
	if f.now.system.Members == nil { // saved before its members could change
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

// decodeFold is the inverse of encode.
func decodeFold(buf []byte) (*Fold, error) {
	d := &decoder{buf: buf}
	d.as = ClusterVersion(d.byte())
	if d.as < VersionFirst || d.as > VersionNewest {
		return nil, fmt.Errorf("saved catalog of cluster version %d, this program knows up to %d", d.as, VersionNewest)
	}
	f := NewFold(nil)
	f.now.cluster = d.as
	f.now.version = replication.EntryID(d.uvarint())
	for range d.count(12) {
		var n Node
		d.node(&n)
		f.putNode(n)
		if d.as >= VersionMembership {
			f.now.nodes[f.now.nodeIndex(n.ID)].state = NodeState(d.byte())
		}
	}
	for range d.count(6) {
		if err := f.restore(d.desc()); err != nil {
			return nil, err
		}
	}
	for range d.count(8) {
		f.seen.add(RequestID(d.fixed64()))
	}
	if d.as >= VersionMembership {
		f.now.system = d.configuration()
		f.now.dropped = d.members()
	}
	if d.as >= VersionPlacement {
		f.now.recovery = d.recovery()
		f.now.unseen = replication.StreamID(d.uvarint())
		f.chain = replication.Chain(d.fixed64())
		f.now.clusters = d.clusters()
		f.now.restoring = d.restoring()
	}
	if d.as >= VersionRoles {
		f.now.rights = d.rights()
	}
	if d.as >= Version6 {
		f.now.widest = int(d.uvarint())
		f.now.backfill = d.backfill()
		f.now.nameChanges = d.nameChanges()
		f.now.unsearched = d.members()
		f.now.lastLost = replication.StreamID(d.uvarint())
	}
	return f, d.finish()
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

func (e *encoder) desc(d *Desc) {
	e.uvarint(uint64(d.ID))
	e.string(d.Name)
	e.configuration(d.Config)
	e.uvarint(uint64(d.Lease))
	e.uvarint(uint64(d.CreatedAt.UnixMicro()))
	e.retention(d.Retention)
	e.pinned(d.Pinned)
	e.recovery(d.Recovery)
	e.regions(d.Regions)
	e.leases(d)
	if e.as >= VersionRoles {
		e.access(d.Access)
	}
	if e.as >= Version6 {
		e.backfill(d.Backfill)
		e.recovering(d.Recovering)
		e.pendingMove(d.PendingMove)
		e.bool(d.Restoring)
	}
	e.maxLease(d.MaxLease)
	e.schema(d.Schema)
	e.shared(d.Shared)
	e.option(SwitchTo(d.Metrics))
	e.consumer(d.Consumer)
	e.rewinds(d.Rewinds)
	e.formerColumns(d.FormerColumns)
	e.nameList(d.Awaited)
}

func (d *decoder) desc() *Desc {
	s := &Desc{
		ID:        replication.StreamID(d.uvarint()),
		Name:      d.string(),
		Config:    d.configuration(),
		Lease:     time.Duration(d.uvarint()),
		CreatedAt: time.UnixMicro(int64(d.uvarint())).UTC(),
		Retention: d.retention(),
		Pinned:    d.pinned(),
		Recovery:  d.recovery(),
		Regions:   d.regions(),
		Access:    rights.Access{Owner: rights.Bootstrap},
	}
	d.leases(s)
	if d.as >= VersionRoles {
		s.Access = d.access()
	}
	if d.as >= Version6 {
		s.Backfill, s.Recovering, s.PendingMove = d.backfill(), d.recovering(), d.pendingMove()
		s.Restoring = d.byte() == 1
	}
	s.MaxLease = d.maxLease()
	s.Schema = d.schema()
	s.Shared = d.shared()
	s.Metrics = d.option() == On
	s.Consumer, s.Rewinds, s.FormerColumns = d.consumer(), d.rewinds(), d.formerColumns()
	s.Awaited = d.nameList()
	return s
}
