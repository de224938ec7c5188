package state

import (
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// How roles and rights are written in entries and in the saved fold.

func (e *encoder) oid(o rights.OID) { e.uvarint(uint64(o)) }
func (d *decoder) oid() rights.OID  { return rights.OID(d.uvarint()) }

func (e *encoder) role(r *rights.Role) {
	e.oid(r.OID)
	e.string(r.Name)
	e.uvarint(uint64(r.Attributes))
	e.uvarint(uint64(r.ConnectionLimit - rights.NoLimit))
	e.bool(r.ValidUntil.Set)
	e.fixed64(uint64(r.ValidUntil.At))
	e.string(r.Verifier)
	e.strings(r.Settings)
	e.uvarint(uint64(len(r.MemberOf)))
	for _, m := range r.MemberOf {
		e.oid(m.Role)
		e.oid(m.Grantor)
		e.bool(m.Admin)
	}
}

func (d *decoder) role() rights.Role {
	r := rights.Role{
		OID:             d.oid(),
		Name:            d.string(),
		Attributes:      rights.Attributes(d.uvarint()),
		ConnectionLimit: int(d.uvarint()) + rights.NoLimit,
		ValidUntil:      rights.Expiry{Set: d.byte() == 1, At: int64(d.fixed64())},
		Verifier:        d.string(),
		Settings:        d.strings(),
	}
	for range d.count(3) {
		r.MemberOf = append(r.MemberOf, rights.Membership{Role: d.oid(), Grantor: d.oid(), Admin: d.byte() == 1})
	}
	return r
}

func (e *encoder) access(a rights.Access) {
	e.oid(a.Owner)
	e.acl(a.ACL)
}

func (d *decoder) access() rights.Access { return rights.Access{Owner: d.oid(), ACL: d.acl()} }

func (e *encoder) acl(list rights.ACL) {
	e.bool(list != nil)
	if list == nil {
		return
	}
	e.uvarint(uint64(len(list)))
	for _, i := range list {
		e.oid(i.Grantee)
		e.oid(i.Grantor)
		e.uvarint(uint64(i.Privileges))
		e.uvarint(uint64(i.Grantable))
	}
}

func (d *decoder) acl() rights.ACL {
	if d.byte() != 1 {
		return nil
	}
	list := rights.ACL{}
	for range d.count(4) {
		list = append(list, rights.Item{Grantee: d.oid(), Grantor: d.oid(), Privileges: rights.Privileges(d.uvarint()), Grantable: rights.Privileges(d.uvarint())})
	}
	return list
}

// optionalAccess writes what a change may keep.
func (e *encoder) optionalAccess(a *rights.Access) {
	e.bool(a != nil)
	if a != nil {
		e.access(*a)
	}
}

func (d *decoder) optionalAccess() *rights.Access {
	if d.byte() != 1 {
		return nil
	}
	a := d.access()
	return &a
}

func (e *encoder) rightsChange(c *rights.Change) {
	e.oid(c.Last)
	e.uvarint(uint64(len(c.Roles)))
	for i := range c.Roles {
		e.role(&c.Roles[i])
	}
	e.uvarint(uint64(len(c.Dropped)))
	for _, o := range c.Dropped {
		e.oid(o)
	}
	e.optionalAccess(c.Schema)
	e.optionalAccess(c.Database)
	e.uvarint(uint64(len(c.Defaults)))
	for _, def := range c.Defaults {
		e.oid(def.Role)
		e.byte(byte(def.Kind))
		e.bool(def.Public)
		e.acl(def.ACL)
	}
	e.uvarint(uint64(len(c.Streams)))
	for _, s := range c.Streams {
		e.access(s.Access)
		e.uvarint(uint64(len(s.Streams)))
		for _, id := range s.Streams {
			e.uvarint(uint64(id))
		}
	}
}

func (d *decoder) rightsChange() (c rights.Change) {
	c.Last = d.oid()
	for range d.count(15) {
		c.Roles = append(c.Roles, d.role())
	}
	for range d.count(1) {
		c.Dropped = append(c.Dropped, d.oid())
	}
	c.Schema, c.Database = d.optionalAccess(), d.optionalAccess()
	for range d.count(4) {
		c.Defaults = append(c.Defaults, rights.Default{Role: d.oid(), Kind: rights.Kind(d.byte()), Public: d.byte() == 1, ACL: d.acl()})
	}
	for range d.count(3) {
		s := rights.StreamAccess{Access: d.access()}
		for range d.count(1) {
			s.Streams = append(s.Streams, replication.StreamID(d.uvarint()))
		}
		c.Streams = append(c.Streams, s)
	}
	return c
}

// rights writes a state as the change that leads to it from that of a new cluster. So a later release
// can have more predefined roles.
func (e *encoder) rights(s *rights.State) {
	e.uvarint(uint64(s.Version))
	c := s.Since(rights.Initial())
	e.rightsChange(&c)
}

func (d *decoder) rights() *rights.State {
	version := replication.EntryID(d.uvarint())
	c := d.rightsChange()
	return rights.Initial().With(&c, version)
}
