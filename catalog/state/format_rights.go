package state

import (
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

func (c *coder) role(r *rights.Role) {
	uvarint(c, &r.OID)
	c.string(&r.Name)
	uvarint(c, &r.Attributes)
	limit := r.ConnectionLimit - rights.NoLimit
	uvarint(c, &limit)
	store(c, &r.ConnectionLimit, limit+rights.NoLimit)
	c.bool(&r.ValidUntil.Set)
	fixed64(c, &r.ValidUntil.At)
	c.string(&r.Verifier)
	c.strings(&r.Settings)
	repeated(c, &r.MemberOf, 3, func(m *rights.Membership) {
		uvarint(c, &m.Role)
		uvarint(c, &m.Grantor)
		c.bool(&m.Admin)
	})
}

func (c *coder) access(a *rights.Access) {
	uvarint(c, &a.Owner)
	c.acl(&a.ACL)
}

// acl reads or writes an ACL. It keeps nil, which is the default ACL, distinct from an empty list.
func (c *coder) acl(list *rights.ACL) {
	if !c.flag(*list != nil) {
		return
	}
	store(c, list, rights.ACL{})
	repeated(c, list, 4, func(i *rights.Item) {
		uvarint(c, &i.Grantee)
		uvarint(c, &i.Grantor)
		uvarint(c, &i.Privileges)
		uvarint(c, &i.Grantable)
	})
}

func (c *coder) rightsChange(ch *rights.Change) {
	uvarint(c, &ch.Last)
	repeated(c, &ch.Roles, 15, c.role)
	repeated(c, &ch.Dropped, 1, func(role *rights.OID) { uvarint(c, role) })
	optional(c, &ch.Schema, c.access)
	optional(c, &ch.Database, c.access)
	repeated(c, &ch.Defaults, 4, func(d *rights.Default) {
		uvarint(c, &d.Role)
		fixed8(c, &d.Kind)
		c.bool(&d.Public)
		c.acl(&d.ACL)
	})
	repeated(c, &ch.Streams, 3, func(s *rights.StreamAccess) {
		c.access(&s.Access)
		repeated(c, &s.Streams, 1, func(id *replication.StreamID) { uvarint(c, id) })
	})
}

// rights reads or writes a rights.State. The state is stored as its difference from rights.Initial, so that a later
// release can add predefined roles. For reading, *s must be rights.Initial.
func (c *coder) rights(s **rights.State) {
	var ch rights.Change
	if !c.reading {
		ch = (*s).Since(rights.Initial())
	}
	version := (*s).Version
	uvarint(c, &version)
	c.rightsChange(&ch)
	if c.reading {
		*s = (*s).With(&ch, version)
	}
}
