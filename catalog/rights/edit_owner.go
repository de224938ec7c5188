package rights

import (
	"github.com/walle-log/walle/internal/quote"
)

// SetOwner is ALTER STREAM … OWNER TO.
func (e *Edit) SetOwner(stream, to string) error {
	s, err := e.stream(stream)
	if err != nil {
		return err
	}
	owner, err := e.nextOwner(Streams, stream, &s.Access, to)
	if owner == nil {
		return err
	}
	if next, ok := e.now.Actor(owner.OID); !e.By.super && ok && !next.MaySchema(Create) {
		return errorf(Denied, "permission denied for schema public")
	}
	e.access[s.ID] = s.WithOwner(owner.OID)
	return nil
}

// SetConsumerOwner is ALTER CONSUMER … OWNER TO. The caller has checked that the acting role may alter the consumer.
func (e *Edit) SetConsumerOwner(consumer Stream, to string) error {
	owner, err := e.role(to)
	switch {
	case err != nil || owner.OID == consumer.Owner:
		return err
	case !e.By.Is(owner.OID):
		return errorf(Denied, "must be member of role \"%s\"", to)
	}
	e.access[consumer.ID] = consumer.WithOwner(owner.OID)
	return nil
}

// SetOwnerOf is ALTER SCHEMA and ALTER DATABASE … OWNER TO.
func (e *Edit) SetOwnerOf(kind Kind, name, to string) error {
	access := e.now.Schema
	if kind == Databases {
		access = e.now.Database
	}
	owner, err := e.nextOwner(kind, name, &access, to)
	if owner == nil {
		return err
	}
	access = access.WithOwner(owner.OID)
	if kind == Databases {
		e.edit(Change{Database: &access})
	} else {
		e.edit(Change{Schema: &access})
	}
	return nil
}

// nextOwner finds the new owner of an object. It returns nil with an error if the acting role may not make that
// change, and nil without one if the role already owns the object.
func (e *Edit) nextOwner(kind Kind, name string, on *Access, to string) (*Role, error) {
	owner, err := e.role(to)
	switch {
	case err != nil || owner.OID == on.Owner:
		return nil, err
	case !e.By.Owns(on):
		return nil, errorf(Denied, "must be owner of %s %s", objectNames[kind], name)
	case !e.By.Is(owner.OID):
		return nil, errorf(Denied, "must be member of role \"%s\"", to)
	}
	return owner, nil
}

// ReassignOwned is REASSIGN OWNED.
func (e *Edit) ReassignOwned(from []string, to string) error {
	old, err := e.belonging(from, "reassign objects", "reassign ownership of objects owned by")
	if err != nil {
		return err
	}
	owner, err := e.role(to)
	if err != nil {
		return err
	}
	if !e.By.Has(owner.OID) {
		return errorf(Denied, "permission denied to reassign objects")
	}
	for s := range e.all() {
		if old[s.Owner] {
			e.access[s.ID] = s.WithOwner(owner.OID)
		}
	}
	if s := e.now.Schema; old[s.Owner] {
		s = s.WithOwner(owner.OID)
		e.edit(Change{Schema: &s})
	}
	if d := e.now.Database; old[d.Owner] {
		d = d.WithOwner(owner.OID)
		e.edit(Change{Database: &d})
	}
	return nil
}

// belonging resolves the names of the roles whose objects a statement reassigns or drops, and checks that the acting
// role may do so. task and verb are for error messages.
func (e *Edit) belonging(names []string, task, verb string) (map[OID]bool, error) {
	roles := make(map[OID]bool)
	for _, name := range names {
		r, err := e.role(name)
		switch {
		case err != nil:
			return nil, err
		case !e.By.Has(r.OID):
			return nil, errorf(Denied, "permission denied to %s", task)
		case r.OID < FirstOID:
			return nil, errorf(Needed, "cannot %s role %s because they are required by the database system", verb, name)
		}
		roles[r.OID] = true
	}
	return roles, nil
}

// DropOwned is DROP OWNED: it takes back what was granted to roles, and returns their streams and consumers,
// which the caller has to drop.
func (e *Edit) DropOwned(names []string) (streams []Stream, err error) {
	roles, err := e.belonging(names, "drop objects", "drop objects owned by")
	if err != nil {
		return nil, err
	}
	if roles[e.now.Schema.Owner] {
		owner := quote.Name(e.nameOf(e.now.Schema.Owner))
		return nil, errorf(Needed, "cannot drop schema public because other objects depend on it").
			withDetail("Role " + owner + " owns the schema, which holds the streams of all roles.").
			withHint("Give it another owner first: ALTER SCHEMA public OWNER TO pg_database_owner.")
	}
	for s := range e.all() {
		if roles[s.Owner] {
			streams = append(streams, s)
		} else if access := e.without(roles, Streams, s.Access); !access.same(&s.Access) {
			e.access[s.ID] = access
		}
	}
	schema, database := e.without(roles, Schemas, e.now.Schema), e.without(roles, Databases, e.now.Database)
	c := Change{Schema: &schema, Database: &database}
	for _, d := range e.now.defaults {
		if roles[d.Role] {
			d.ACL = nil
			c.Defaults = append(c.Defaults, d)
		} else if left := e.without(roles, d.Kind, Access{Owner: d.Role, ACL: d.ACL}); len(left.ACL) < len(d.ACL) {
			c.Defaults = append(c.Defaults, d.with(left.ACL))
		}
	}
	e.edit(c)
	return streams, nil
}

// without returns the access without the grants to or by the given roles, and without the grants that depend on
// those. As in PostgreSQL, the owner's own privileges and grants stay as long as the object does.
func (e *Edit) without(roles map[OID]bool, kind Kind, a Access) Access {
	gone := func(role OID) bool { return roles[role] && role != a.Owner }
	g := granting{state: e.now, kind: kind, access: a, cascade: true}
	for _, item := range a.ACL {
		switch {
		case !gone(item.Grantee) && !gone(item.Grantor):
		case e.By.Has(item.Grantor) || e.By.Owns(&a) || e.speaksFor(item.Grantee):
			_ = g.revoke(item) // revoke can fail only if cascade is not set
		case e.Notices == nil: // one warning is enough
			e.tell(NothingRevoked, "not all privileges could be revoked from role \"%s\"", e.nameOf(item.Grantee))
		}
	}
	return g.access
}

// speaksFor reports whether the session may give up privileges that other roles have granted to a role. It may if it
// has logged in as that role, or if it could remove the role's members anyway. A plain member must not take privileges
// away from the other members.
func (e *Edit) speaksFor(role OID) bool {
	r, ok := e.now.ByOID(role)
	return ok && (role == e.SessionUser || e.mayAddTo(r) == nil)
}
