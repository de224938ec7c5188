package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// RequestID identifies one request for a change, so that an entry counts once even if a
// retry has appended it twice. It is random.
type RequestID uint64

// Change is the content of one entry of the system stream. The structs below are its
// kinds.
type Change interface {
	kind() byte
	encode(*encoder)
	decode(*decoder)
}

// NodeAnnounced gives a node's addresses and versions. It adds the node if its identity is
// new.
type NodeAnnounced struct{ Node Node }

// StreamCreated creates a stream. The stream's id is that of the entry, plus firstStream.
type StreamCreated struct {
	Name      string
	Members   []replication.NodeID
	Lease     time.Duration
	Retention Retention
	Pinned    bool          // as in Desc
	Regions   []string      // as in Desc
	Replicas  int           // how many it should have, if there are too few nodes for them now; otherwise 0
	Owner     rights.OID    // 0 is rights.Bootstrap
	MaxLease  time.Duration // as in Desc
	Schema    *Schema       // as in Desc
	Shared    bool          // as in Desc
	Metrics   bool          // as in Desc
	Consumer  *Consumer     // as in Desc, but the fold sets its StartID
	Reads     string        // as in CreateRequest
}

func (c *StreamCreated) ref() Ref { return Ref{Name: c.Name, Consumer: c.Consumer != nil} }

func (c *StreamCreated) owner() rights.OID { return cmp.Or(c.Owner, rights.Bootstrap) }

// StreamDropped is a tombstone: the members delete their replicas. It has no effect if the
// stream has another name by then, because the statement meant the stream with that name.
type StreamDropped struct {
	ID    replication.StreamID
	Named string // "" matches any name: written before VersionNames
	// Cascade drops the stream's consumers too. Without it, the change has no effect if there are any.
	Cascade bool
}

// StreamAltered changes a stream's name or options. It has no effect if the stream no
// longer has the name by which the statement found it.
type StreamAltered struct {
	ID    replication.StreamID
	Name  string        // "" keeps it
	Lease time.Duration // 0 keeps it
	Named string        // as in StreamDropped
	// Retention changes the stream's; 0 keeps a limit, and NoLimit removes it.
	Retention Retention
	Place     *PlaceAltered // nil keeps where the replicas are
	MaxLease  time.Duration // 0 keeps it, and NoLimit removes it
	Metrics   Switch
	Hold      Switch // of a consumer
}

// PlaceAltered changes where the replicas of a stream are. The whole change has no effect unless the
// stream's configuration has number From.
type PlaceAltered struct {
	From    replication.ConfigNumber
	Members []replication.NodeID // nil keeps them
	Pinned  bool                 // as in Desc
	Regions []string             // as in Desc
	// Replicas is how many the stream should have, even if the change is reverted. It is stored from Version6 on.
	Replicas int
}

// The numbers of the kinds are part of the format: never change or reuse one.
func (*NodeAnnounced) kind() byte    { return 1 }
func (*StreamCreated) kind() byte    { return 2 }
func (*StreamDropped) kind() byte    { return 3 }
func (*StreamAltered) kind() byte    { return 4 }
func (*StreamMoved) kind() byte      { return 5 }
func (*NodeChanged) kind() byte      { return 6 }
func (*StreamRecovered) kind() byte  { return 7 }
func (*StreamRestored) kind() byte   { return 9 }
func (*ClusterRecovered) kind() byte { return 10 }
func (*RightsChanged) kind() byte    { return 11 }
func (*VersionRaised) kind() byte    { return 12 }
func (*SystemSized) kind() byte      { return 13 }
func (*StreamBackfilled) kind() byte { return 14 }
func (*LeaseWaitsEnded) kind() byte  { return 15 }
func (*StreamResumed) kind() byte    { return 16 }
func (*StreamFound) kind() byte      { return 17 }
func (*LeaseNoted) kind() byte       { return 18 }
func (*ColumnsAltered) kind() byte   { return 19 }
func (*NodeSearched) kind() byte     { return 20 }
func (*ConsumerStarted) kind() byte  { return 21 }

func newChange(kind byte) Change {
	switch kind {
	case 1:
		return new(NodeAnnounced)
	case 2:
		return new(StreamCreated)
	case 3:
		return new(StreamDropped)
	case 4:
		return new(StreamAltered)
	case 5:
		return new(StreamMoved)
	case 6:
		return new(NodeChanged)
	case 7:
		return new(StreamRecovered)
	case 10:
		return new(ClusterRecovered)
	case 8:
		return new(ClusterChanged)
	case 9:
		return new(StreamRestored)
	case 11:
		return new(RightsChanged)
	case 12:
		return new(VersionRaised)
	case 13:
		return new(SystemSized)
	case 14:
		return new(StreamBackfilled)
	case 15:
		return new(LeaseWaitsEnded)
	case 16:
		return new(StreamResumed)
	case 17:
		return new(StreamFound)
	case 18:
		return new(LeaseNoted)
	case 19:
		return new(ColumnsAltered)
	case 20:
		return new(NodeSearched)
	case 21:
		return new(ConsumerStarted)
	}
	return nil
}

// An entry begins with the cluster version for which it was written:
//
//	0         1        2         10
//	| version | kind   | request | fields in the order of the struct
//
// request is little endian. Numbers are uvarints; strings and lists begin with their
// length. New fields go to the end, under a new cluster version.

// EncodeChange returns the entry for c in the format of a cluster version.
func EncodeChange(as ClusterVersion, req RequestID, c Change) []byte {
	e := &encoder{as: as}
	e.byte(byte(as))
	e.byte(c.kind())
	e.fixed64(uint64(req))
	c.encode(e)
	return e.buf
}

// DecodeChange is the inverse of EncodeChange. An unknown version or kind is an error: the
// fold cannot go on without the entry.
func DecodeChange(buf []byte) (RequestID, Change, error) {
	d := &decoder{buf: buf}
	d.as = ClusterVersion(d.byte())
	if d.as < VersionFirst || d.as > VersionNewest {
		return 0, nil, fmt.Errorf("catalog entry of cluster version %d, this program knows up to %d", d.as, VersionNewest)
	}
	kind := d.byte()
	c := newChange(kind)
	if c == nil {
		return 0, nil, fmt.Errorf("catalog entry of unknown kind %d", kind)
	}
	req := RequestID(d.fixed64())
	c.decode(d)
	return req, c, d.finish()
}

func (c *NodeAnnounced) encode(e *encoder) { e.node(&c.Node) }
func (c *NodeAnnounced) decode(d *decoder) { d.node(&c.Node) }

func (c *StreamCreated) encode(e *encoder) {
	e.string(c.Name)
	e.members(c.Members)
	e.uvarint(uint64(c.Lease))
	e.retention(c.Retention)
	e.pinned(c.Pinned)
	e.regions(c.Regions)
	if e.as >= VersionPlacement {
		e.uvarint(uint64(c.Replicas))
	}
	if e.as >= VersionRoles {
		e.oid(c.Owner)
	}
	e.maxLease(c.MaxLease)
	e.schema(c.Schema)
	e.shared(c.Shared)
	e.option(SwitchTo(c.Metrics))
	e.consumer(c.Consumer)
	if c.Consumer != nil && e.as >= Version6 {
		e.named(c.Reads)
	}
}

func (c *StreamCreated) decode(d *decoder) {
	c.Name = d.string()
	c.Members = d.members()
	c.Lease = time.Duration(d.uvarint())
	c.Retention = d.retention()
	c.Pinned = d.pinned()
	c.Regions = d.regions()
	if d.as >= VersionPlacement {
		c.Replicas = int(d.uvarint())
	}
	if d.as >= VersionRoles {
		c.Owner = d.oid()
	}
	c.MaxLease = d.maxLease()
	c.Schema = d.schema()
	c.Shared = d.shared()
	c.Metrics = d.option() == On
	if c.Consumer = d.consumer(); c.Consumer != nil {
		c.Reads = d.named()
	}
}

func (c *StreamDropped) encode(e *encoder) {
	e.uvarint(uint64(c.ID))
	e.named(c.Named)
	if e.as >= Version6 {
		e.bool(c.Cascade)
	}
}

func (c *StreamDropped) decode(d *decoder) {
	c.ID = replication.StreamID(d.uvarint())
	c.Named = d.named()
	c.Cascade = d.as >= Version6 && d.byte() == 1
}

func (c *StreamAltered) encode(e *encoder) {
	e.uvarint(uint64(c.ID))
	e.string(c.Name)
	e.uvarint(uint64(c.Lease))
	e.named(c.Named)
	e.retention(c.Retention)
	e.placeAltered(c.Place)
	e.maxLease(c.MaxLease)
	e.option(c.Metrics)
	e.option(c.Hold)
}

func (c *StreamAltered) decode(d *decoder) {
	c.ID = replication.StreamID(d.uvarint())
	c.Name = d.string()
	c.Lease = time.Duration(d.uvarint())
	c.Named = d.named()
	c.Retention = d.retention()
	c.Place = d.placeAltered()
	c.MaxLease = d.maxLease()
	c.Metrics = d.option()
	c.Hold = d.option()
}

// named encodes the name by which a statement found a stream.
func (e *encoder) named(name string) {
	if e.as >= VersionNames {
		e.string(name)
	}
}

func (d *decoder) named() string {
	if d.as < VersionNames {
		return ""
	}
	return d.string()
}
