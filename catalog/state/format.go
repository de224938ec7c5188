package state

import (
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// These are the formats of the values that both an entry (format_change.go) and a saved fold (saved.go) contain.

func (c *coder) node(n *Node) {
	fixed64(c, &n.ID)
	c.string(&n.Name)
	c.string(&n.PeerAddr)
	c.string(&n.SQLAddr)
	version := n.announcedVersion()
	c.string(&version)
	if c.reading {
		n.setAnnouncedVersion(version)
	}
	if c.as >= VersionPlacement {
		c.string(&n.Region)
		c.string(&n.Zone)
	}
	if c.as >= Version9 {
		c.string(&n.Host)
	}
}

func (c *coder) members(list *[]replication.NodeID) {
	repeated(c, list, 8, func(n *replication.NodeID) { fixed64(c, n) })
}

func (c *coder) cluster(other *Cluster) {
	c.string(&other.Name)
	c.strings(&other.Addresses)
	fixed64(c, &other.Number)
}

func (c *coder) desc(d *Desc) {
	uvarint(c, &d.ID)
	c.string(&d.Name)
	c.configuration(&d.Config)
	uvarint(c, &d.Lease)
	c.time(&d.CreatedAt)
	c.retention(&d.Retention)
	c.pinned(&d.Pinned)
	c.recovery(&d.Recovery)
	if c.as >= VersionPlacement {
		c.strings(&d.Regions)
	}
	if c.as >= Version6 {
		uvarint(c, &d.FormerLease)
		c.bool(&d.LeaseWait)
	}
	if c.as >= VersionRoles {
		c.access(&d.Access)
	} else {
		store(c, &d.Access.Owner, rights.Bootstrap)
	}
	store(c, &d.Options, Options{}.with(d.Options)) // fill in the defaults of the options that this version lacks
	if c.as < Version6 {
		return
	}
	c.backfill(&d.Backfill)
	uvarint(c, &d.Recovering.Since)
	c.members(&d.Recovering.Nodes)
	uvarint(c, &d.Recovering.Recoveries)
	c.pendingMove(&d.PendingMove)
	c.follows(&d.Follows)
	if c.as >= Version9 {
		c.members(&d.Pins)
	}
	c.bool(&d.Restoring)
	uvarint(c, &d.MaxLease)
	c.schema(&d.Schema)
	c.bool(&d.Shared)
	c.laterOptions(&d.Options)
	optional(c, &d.Consumer, c.consumer)
	c.rewinds(&d.Rewinds)
	c.formerColumns(&d.FormerColumns)
	c.strings(&d.Awaited)
	c.fences(&d.Fences)
	if c.as >= Version7 {
		optional(c, &d.Archived, c.archived)
	}
	if c.as >= Version9 {
		uvarint(c, &d.Redefined)
		c.retention(&d.FormerRetention)
	}
	c.indexes(&d.Indexes)
	if d.Schema != nil && d.Schema.Counter != nil {
		c.counted(&d.Counted)
	}
	c.commitMark(d)
}

func (c *coder) rewinds(list *[]Rewind) {
	repeated(c, list, 2, func(r *Rewind) {
		uvarint(c, &r.From)
		uvarint(c, &r.Kept)
	})
}

func (c *coder) configuration(config *replication.Configuration) {
	uvarint(c, &config.Number)
	c.members(&config.Members)
	if c.as >= VersionMembership {
		c.members(&config.Old)
	}
	if c.as >= VersionPlacement {
		uvarint(c, &config.Recovered)
	}
}

func (c *coder) retention(r *Retention) {
	if c.as >= VersionMembership {
		uvarint(c, &r.Age)
		uvarint(c, &r.Bytes)
	}
}

// pinned reads or writes Desc.Pinned. A stream from before VersionMembership counts as pinned, because a statement
// may have named its members.
func (c *coder) pinned(v *bool) {
	if c.as >= VersionMembership {
		c.bool(v)
	} else {
		store(c, v, true)
	}
}

func (c *coder) recovery(r *Recovery) {
	if c.as >= VersionPlacement {
		c.members(&r.Survivors)
		uvarint(c, &r.TargetReplicas)
	}
}

func (c *coder) backfill(b *Backfill) {
	c.bool(&b.Open)
	c.bool(&b.Guessed)
	c.members(&b.Sources.Former)
	c.members(&b.Sources.Lost)
}

func (c *coder) pendingMove(m *PendingMove) {
	c.members(&m.Members)
	if m.Members != nil {
		c.bool(&m.Reverted)
		uvarint(c, &m.before.replicas)
		c.bool(&m.before.pinned)
		c.strings(&m.before.regions)
		c.follows(&m.before.follows)
	}
}

// schema reads or writes a *Schema. The first byte is 0 for nil. Otherwise it is 1 plus an index of uniquenesses,
// combined with flags that say which sections follow.
//
// The format depends only on the schema's content, and not on c.as, because c.as is too low for a while after the
// recovery of an old catalog. Older releases are safe all the same: only a cluster that has had Version7 has unique
// keys. Likewise, withHistory is set only for a schema that needs Version8, withRules for Version11, and withLabels
// for Version14.
func (c *coder) schema(schema **Schema) {
	const withHistory, withRules, withKeys, withLabels = 0x80, 0x40, 0x20, 0x10
	var form byte
	if *schema != nil {
		form = byte(1 + slices.Index(uniquenesses, (*schema).Unique))
	}
	if (*schema).IsRedefined() {
		form |= withHistory
	}
	if (*schema).storesRules() {
		form |= withRules
	}
	if *schema != nil && len((*schema).Keys) > 0 {
		form |= withKeys
	}
	if (*schema).HasLabels() {
		form |= withLabels
	}
	fixed8(c, &form)
	hasRules, hasKeys, hasLabels := form&withRules != 0, form&withKeys != 0, form&withLabels != 0
	form &^= withRules | withKeys | withLabels
	redefined := form > withHistory
	if redefined {
		form -= withHistory
	}
	known := int(form) <= len(uniquenesses)
	c.require(known && (form != 0 || !(hasRules || hasLabels)) && (hasRules || !hasKeys))
	if form == 0 || !known {
		return
	}
	if c.reading {
		*schema = &Schema{Unique: uniquenesses[form-1]}
	}
	s := *schema
	c.columns(&s.Columns)
	uvarint(c, &s.Key)
	uvarint(c, &s.Version)
	c.require(min(s.Key, s.Version) >= 0 && max(s.Key, s.Version) <= len(s.Columns))
	for i := 0; redefined && i < len(s.Columns); i++ {
		c.history(&s.Columns[i])
	}
	if hasRules {
		c.rules(s)
	}
	if hasKeys {
		c.keys(s)
	}
	if hasLabels {
		c.labels(s)
	}
	c.require(redefined == s.IsRedefined() && hasRules == s.storesRules() && hasLabels == s.HasLabels())
}

func (c *coder) columns(list *[]Column) {
	repeated(c, list, 7, func(col *Column) {
		c.string(&col.Name)
		uvarint(c, &col.Type)
		c.typmod(&col.Typmod)
		c.bool(&col.NotNull)
		uvarint(c, &col.Tag)
		c.string(&col.DefaultText)
		c.nullable(&col.Default)
	})
}

func (c *coder) typmod(typmod *int32) {
	n := uint32(*typmod + 1)
	uvarint(c, &n)
	store(c, typmod, int32(n)-1)
}

func (c *coder) nullable(field *[]byte) {
	if c.flag(*field != nil) {
		value := string(*field)
		c.string(&value)
		store(c, field, []byte(value))
	}
}

func (c *coder) formerColumns(list *[]FormerColumn) {
	repeated(c, list, 2, func(col *FormerColumn) {
		c.string(&col.Name)
		uvarint(c, &col.Index)
	})
}

func (c *coder) consumer(of *Consumer) {
	uvarint(c, &of.Stream)
	c.consumerOptions(of)
	c.string(&of.Plugin)
	c.position(&of.Start)
	uvarint(c, &of.StartID)
	c.time(&of.StartedAt)
	c.bool(&of.Unconfirmed)
	c.strings(&of.FormerNames)
	c.time(&of.NamedAt)
}

func (c *coder) position(p *Position) {
	uvarint(c, &p.Entry)
	uvarint(c, &p.Recovered)
}
