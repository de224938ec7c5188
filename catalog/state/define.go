package state

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// StreamDefined is the entry of CREATE OR ALTER, from Version9 on. It changes the columns, the options and the
// placement of a stream or a consumer, atomically.
//
// The entry has no effect unless the stream still has the definition that the statement has compared. Otherwise:
//
//  1. A stream keeps its entries for 7 days. Program A asks for 30 days, and program B for 90.
//  2. Each program finds that it lengthens the retention.
//  3. The entry of A comes second, and shortens the retention.
type StreamDefined struct {
	Altered StreamAltered // must not rename
	From    uint64        // the DefinitionSum of the stream that was compared
	Columns *Schema       // nil keeps the columns
}

// DefinitionSum returns a checksum of the columns and the options of d. It leaves out the members, whose changes are
// detected by the configuration's number. Entries contain the sum, so it must be the same on all nodes and in all
// releases.
func (d Desc) DefinitionSum() uint64 {
	defined := StreamCreated{Schema: d.Schema, Options: Options{}.with(d.Options), Regions: d.Regions}
	if d.Consumer != nil {
		defined.Consumer = &Consumer{Hold: d.Consumer.Hold, Workers: d.Consumer.Workers}
	}
	h := fnv.New64a()
	h.Write(encode(Version9, defined.format))
	return h.Sum64()
}

func (f *Fold) define(e *replication.Entry, c *StreamDefined) Outcome {
	old, ok := f.meant(c.Altered.ID, c.Altered.Named)
	if !ok {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.Altered.ID}}
	}
	if old.DefinitionSum() != c.From {
		return Outcome{Desc: *old, Err: ErrMovedOn}
	}
	if c.Columns == nil {
		return f.alter(e, &c.Altered)
	}
	if err := f.checkAltered(old, &c.Altered); err != nil { // nothing may fail once the columns have changed
		return Outcome{Desc: *old, Err: err}
	}
	columns := f.redefineColumns(e, &ColumnsRedefined{ID: old.ID, From: old.Schema.checksum(), To: c.Columns})
	if columns.Err != nil {
		return columns
	}
	out := f.alter(e, &c.Altered)
	if out.Pending == nil {
		out.Pending = columns.Pending
	}
	return out
}

func (ch *StreamDefined) format(c *coder) {
	ch.Altered.format(c)
	fixed64(c, &ch.From)
	c.schema(&ch.Columns)
}

// Stated returns the request that would create a stream or a consumer like d. Its placement is the one that statements
// have asked for, whatever moves and repairs are under way.
func (s *Snapshot) Stated(d Desc) CreateRequest {
	req := CreateRequest{Name: d.Name, Options: d.Options, Regions: d.Regions, Schema: d.SchemaWithoutTrial(), Shared: d.Shared,
		Consumer: d.Consumer, Replicas: max(len(d.intendedMembers()), d.Recovery.TargetReplicas)}
	if d.Pinned {
		standIns := Except(d.Config.Members, slices.Concat(d.intendedMembers(), s.dropped))
		for _, id := range d.intendedMembers() {
			if s.StateOf(id) == NodeDropped && len(standIns) > 0 { // the node never returns, so its stand-in stays
				id, standIns = standIns[0], standIns[1:]
			}
			if n, ok := s.NodeByID(id); ok {
				req.Members = append(req.Members, n.Name)
			}
		}
	}
	return req
}

// intendedMembers returns the members that d will have once its move has ended and any stand-ins have left (see
// pins.go).
func (d *Desc) intendedMembers() []replication.NodeID {
	switch {
	case d.PendingMove.Members != nil:
		return d.PendingMove.Members
	case d.Pins != nil:
		return d.Pins
	}
	return d.Config.Members
}

// DefaultLease returns the lease of a stream or a consumer whose statement gives none.
func (req CreateRequest) DefaultLease() time.Duration {
	if req.Shared || req.Consumer != nil && req.Consumer.Workers != nil {
		return LeaseShared
	}
	return LeaseDefault
}

// Inherited reports which parts of its placement d would get by default, if a statement did not specify them.
func (s *Snapshot) Inherited(d Desc) Follows {
	follows := d.Follows
	if d.Consumer != nil && s.cluster < Version9 {
		stream, _ := s.StreamByID(d.Consumer.Stream)
		follows = d.seemsToFollow(&stream)
	}
	if d.Consumer == nil || !follows.Regions && len(d.Regions) > 0 { // a new consumer with regions inherits nothing
		follows.Replicas = s.Stated(d).Replicas == replicasDefault
	}
	return follows
}
