package state

import "fmt"

// An entry begins with the cluster version for which it was written:
//
//	0         1        2         10
//	| version | kind   | request | the format of that kind
//
// A new field needs a new cluster version.

// EncodeChange returns the entry for ch in the format of a cluster version.
func EncodeChange(as ClusterVersion, req RequestID, ch Change) []byte {
	return encode(as, func(c *coder) {
		c.out = append(c.out, byte(as), ch.kind())
		fixed64(c, &req)
		ch.format(c)
	})
}

// DecodeChange is the inverse of EncodeChange. An unknown version or kind is an error: the
// fold cannot go on without the entry.
func DecodeChange(buf []byte) (req RequestID, ch Change, err error) {
	if len(buf) < 2 {
		return 0, nil, ErrMalformed
	}
	as, kind := ClusterVersion(buf[0]), buf[1]
	if as < VersionFirst || as > VersionNewest {
		return 0, nil, fmt.Errorf("catalog entry of cluster version %d, this program knows up to %d", as, VersionNewest)
	}
	if ch = newChange(kind); ch == nil {
		return 0, nil, fmt.Errorf("catalog entry of unknown kind %d", kind)
	}
	err = decode(as, buf[2:], func(c *coder) {
		fixed64(c, &req)
		ch.format(c)
	})
	return req, ch, err
}

func (ch *NodeAnnounced) format(c *coder) { c.node(&ch.Node) }
func (ch *SystemSized) format(c *coder)   { uvarint(c, &ch.Replicas) }
func (ch *HomeSet) format(c *coder)       { c.string(&ch.Region) }
func (*VersionRaised) format(*coder)      {}

func (ch *BackupRecorded) format(c *coder) {
	uvarint(c, &ch.AsOf)
	if c.as >= Version14 {
		c.string(&ch.Directory)
	}
}

func (ch *MaxBackupAgeSet) format(c *coder) { uvarint(c, &ch.MaxAge) }

func (ch *StreamCreated) format(c *coder) {
	c.string(&ch.Name)
	c.members(&ch.Members)
	uvarint(c, &ch.Lease)
	c.retention(&ch.Retention)
	c.pinned(&ch.Pinned)
	if c.as >= VersionPlacement {
		c.strings(&ch.Regions)
		uvarint(c, &ch.Replicas)
	}
	if c.as >= VersionRoles {
		uvarint(c, &ch.Owner)
	}
	if c.as >= Version6 {
		uvarint(c, &ch.MaxLease)
		c.schema(&ch.Schema)
		c.bool(&ch.Shared)
		c.laterOptions(&ch.Options)
		optional(c, &ch.Consumer, c.consumer)
		if ch.Consumer != nil {
			c.string(&ch.Reads)
			c.follows(&ch.Follows)
		}
	}
}

func (ch *StreamDropped) format(c *coder) {
	uvarint(c, &ch.ID)
	c.named(&ch.Named)
	if c.as >= Version6 {
		c.bool(&ch.Cascade)
	}
	c.commit(&ch.Commit)
}

func (ch *StreamAltered) format(c *coder) {
	uvarint(c, &ch.ID)
	c.string(&ch.Name)
	uvarint(c, &ch.Lease)
	c.named(&ch.Named)
	c.retention(&ch.Retention)
	if c.as >= VersionPlacement {
		optional(c, &ch.Place, c.placeAltered)
	}
	if c.as >= Version6 {
		uvarint(c, &ch.MaxLease)
		c.laterOptions(&ch.Options)
		uvarint(c, &ch.Hold)
	}
	if c.as >= Version7 {
		c.retries(&ch.Retries)
	}
	if c.as >= Version8 {
		uvarint(c, &ch.Retries.For)
		c.flow(&ch.Flow)
		c.bool(&ch.Confirm)
	}
	c.commit(&ch.Commit)
	if c.as >= Version14 {
		c.bool(&ch.KeepsNames)
	}
}

func (c *coder) placeAltered(p *PlaceAltered) {
	uvarint(c, &p.From)
	c.members(&p.Members)
	c.bool(&p.Pinned)
	c.strings(&p.Regions)
	c.follows(&p.Follows)
	if c.as >= Version6 {
		uvarint(c, &p.Replicas)
	}
}

// named reads or writes the name by which a statement found a stream.
func (c *coder) named(name *string) {
	if c.as >= VersionNames {
		c.string(name)
	}
}

func (ch *StreamMoved) format(c *coder) {
	uvarint(c, &ch.ID)
	c.string(&ch.Named)
	uvarint(c, &ch.From)
	c.members(&ch.Members)
	c.members(&ch.Old)
	c.bool(&ch.Pinned)
}

func (ch *NodeChanged) format(c *coder) {
	fixed64(c, &ch.ID)
	fixed8(c, &ch.State)
}

func (ch *StreamRecovered) format(c *coder) {
	uvarint(c, &ch.ID)
	c.named(&ch.Named)
	uvarint(c, &ch.From)
	c.members(&ch.Survivors)
}

func (ch *ClusterChanged) format(c *coder) {
	c.string(&ch.Name)
	c.cluster(&ch.To)
	c.bool(&ch.Found)
}

func (ch *StreamRestored) format(c *coder) {
	fixed8(c, &ch.Step)
	uvarint(c, &ch.ID)
	fixed64(c, &ch.Node)
	ch.Stream.format(c)
	if c.as >= Version6 {
		uvarint(c, &ch.Term)
		optional(c, &ch.Access, c.access)
		c.formerColumns(&ch.Inheritance.FormerColumns)
		c.strings(&ch.Inheritance.Awaited)
	}
	if c.as >= Version7 {
		uvarint(c, &ch.Location)
		c.extent(&ch.Extent)
	}
	c.lostRanges(&ch.Lost)
	c.indexes(&ch.Inheritance.Indexes)
	if schema := ch.Stream.Schema; schema != nil && schema.Counter != nil {
		uvarint(c, &ch.Inheritance.Counted)
		if c.as >= Version12 {
			uvarint(c, &ch.Inheritance.CounterSure)
			c.bool(&ch.Inheritance.CounterTrusted)
		}
	}
	if c.as >= Version13 {
		c.retention(&ch.Inheritance.RemovedRetention)
	}
}

func (ch *ClusterRecovered) format(c *coder) {
	fixed64(c, &ch.Survivor)
	uvarint(c, &ch.System)
	c.members(&ch.Lost)
	if c.as >= Version6 {
		c.bool(&ch.ComparesCopies)
		repeated(c, &ch.Joined, 12, c.node)
	}
	if c.as >= Version8 {
		repeated(c, &ch.Archives, 3, c.location)
	}
}

func (ch *RightsChanged) format(c *coder) {
	uvarint(c, &ch.From)
	c.rightsChange(&ch.Change)
	if c.as >= Version6 {
		c.bool(&ch.WithinQuotas)
	}
}

func (ch *StreamBackfilled) format(c *coder) {
	uvarint(c, &ch.ID)
	uvarint(c, &ch.From)
}

func (ch *LeaseWaitsEnded) format(c *coder) {
	repeated(c, &ch.Over, 2, func(r *RecoveryID) {
		uvarint(c, &r.Stream)
		uvarint(c, &r.Recovered)
	})
}

func (ch *StreamResumed) format(c *coder) {
	uvarint(c, &ch.ID)
	uvarint(c, &ch.Since)
	c.configuration(&ch.Config)
	c.recovery(&ch.Recovery)
	c.backfill(&ch.Backfill)
	uvarint(c, &ch.Kept)
	if c.as >= Version7 {
		optional(c, &ch.Recorded, c.recorded)
		c.join(&ch.Join)
	}
}

func (ch *StreamFound) format(c *coder) {
	uvarint(c, &ch.ID)
	fixed64(c, &ch.Node)
	optional(c, &ch.Was, c.desc)
}

func (ch *LeaseNoted) format(c *coder) {
	uvarint(c, &ch.ID)
	uvarint(c, &ch.Lease)
}

func (ch *ColumnsAltered) format(c *coder) {
	uvarint(c, &ch.ID)
	c.string(&ch.Named)
	c.columns(&ch.Add)
	c.string(&ch.Rename.From)
	c.string(&ch.Rename.To)
}

func (ch *NodeSearched) format(c *coder) {
	fixed64(c, &ch.Node)
	uvarint(c, &ch.Unseen)
}

func (ch *ConsumerStarted) format(c *coder) {
	uvarint(c, &ch.ID)
	uvarint(c, &ch.Stream)
	c.position(&ch.Start)
}
