package pgcatalog

import (
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// SessionRights may be implemented by a Session that knows the roles of the cluster.
type SessionRights interface {
	// Rights returns all roles, and the role in whose name the session acts.
	Rights() (*rights.State, rights.OID)
}

// Rights returns all roles as the session sees them, and the role in whose name the session acts.
func (cat Catalog) Rights() (*rights.State, rights.OID) {
	if s, ok := cat.Session.(SessionRights); ok {
		return s.Rights()
	}
	return RightsAs(rights.Initial(), cat.UserName().Str()), rights.Bootstrap
}

// RightsAs returns the roles as an unauthenticated client sees them. Such a client acts as the first superuser. If no
// role has the user name that the client gave, that superuser is shown under this name, because tools look up the role
// of current_user.
func RightsAs(s *rights.State, user string) *rights.State {
	if _, exists := s.ByName(user); exists {
		return s
	}
	first, _ := s.ByOID(rights.Bootstrap)
	renamed := *first
	renamed.Name = user
	return s.With(&rights.Change{Roles: []rights.Role{renamed}}, s.Version)
}

// RoleName is the name of a role; ok is false if it does not exist.
func (cat Catalog) RoleName(oid OID) (name string, ok bool) {
	s, _ := cat.Rights()
	r, ok := s.ByOID(rights.OID(oid))
	if !ok {
		return "", false
	}
	return r.Name, true
}

// ownerName is the name of an owner, as views have it.
func (cat Catalog) ownerName(owner rights.OID) Value {
	name, ok := cat.RoleName(OID(owner))
	if !ok {
		return Value{}
	}
	return text(name)
}

// roleRecord returns the columns that pg_authid, pg_roles and similar relations share. In some of those relations, the
// column names begin with "use" instead of "rol".
func roleRecord(r *rights.Role, password string) record {
	has := func(a rights.Attributes) Value { return datum.Bool(r.Has(a)) }
	rec := record{
		"oid": oidValue(OID(r.OID)), "rolname": text(r.Name), "rolsuper": has(rights.Superuser), "rolinherit": has(rights.Inherit),
		"rolcreaterole": has(rights.CreateRole), "rolcreatedb": has(rights.CreateDB), "rolcanlogin": has(rights.Login),
		"rolreplication": has(rights.Replication), "rolbypassrls": has(rights.BypassRLS), "rolconnlimit": datum.Int(int64(r.ConnectionLimit)),
		"usename": text(r.Name), "usesysid": oidValue(OID(r.OID)), "usecreatedb": has(rights.CreateDB), "usesuper": has(rights.Superuser),
		"userepl": has(rights.Replication), "usebypassrls": has(rights.BypassRLS),
	}
	if password != "" {
		rec["rolpassword"], rec["passwd"] = text(password), text(password)
	}
	if r.ValidUntil.Set {
		rec["rolvaliduntil"], rec["valuntil"] = datum.Micros(r.ValidUntil.At), datum.Micros(r.ValidUntil.At)
	}
	if len(r.Settings) > 0 {
		rec["rolconfig"], rec["useconfig"] = datum.TextArray(r.Settings), datum.TextArray(r.Settings)
	}
	return rec
}

const hiddenPassword = "********"

// verifierFor returns what pg_authid and pg_shadow show of a password. Only members of pg_read_all_data see the
// verifier, which is the stored hash of the password. A connection pooler looks it up in these relations.
func verifierFor(readsAll bool, r *rights.Role) string {
	if !readsAll && r.Verifier != "" {
		return hiddenPassword
	}
	return r.Verifier
}

func noPassword(bool, *rights.Role) string { return hiddenPassword }

func listAuthID(cat Catalog) []record { return listEachRole(cat, 0, verifierFor) }
func listRoles(cat Catalog) []record  { return listEachRole(cat, 0, noPassword) }
func listShadow(cat Catalog) []record { return listEachRole(cat, rights.Login, verifierFor) }
func listUsers(cat Catalog) []record  { return listEachRole(cat, rights.Login, noPassword) }

// listEachRole lists the roles that have the given attributes. The function password returns the text for the password
// column.
func listEachRole(cat Catalog, which rights.Attributes, password func(readsAll bool, r *rights.Role) string) (list []record) {
	s, as := cat.Rights()
	actor, ok := s.Actor(as)
	readsAll := ok && actor.Has(rights.PgReadAllData)
	for _, r := range s.Roles() {
		if r.Has(which) {
			list = append(list, roleRecord(r, password(readsAll, r)))
		}
	}
	return list
}

func listGroups(cat Catalog) (list []record) {
	s, _ := cat.Rights()
	for _, group := range s.Roles() {
		if group.Has(rights.Login) {
			continue
		}
		var members []Value
		for _, r := range s.Roles() {
			if _, is := r.Membership(group.OID); is {
				members = append(members, oidValue(OID(r.OID)))
			}
		}
		list = append(list, record{"groname": text(group.Name), "grosysid": oidValue(OID(group.OID)),
			"grolist": datum.ArrayValue(datum.NewArray(datum.OIDOID, members))})
	}
	return list
}

func listMembers(cat Catalog) (list []record) {
	s, _ := cat.Rights()
	for _, r := range s.Roles() {
		for _, m := range r.MemberOf {
			list = append(list, record{"roleid": oidValue(OID(m.Role)), "member": oidValue(OID(r.OID)), "grantor": oidValue(OID(m.Grantor)), "admin_option": datum.Bool(m.Admin)})
		}
	}
	return list
}

func listRoleSettings(cat Catalog) (list []record) {
	s, _ := cat.Rights()
	for _, r := range s.Roles() {
		if len(r.Settings) > 0 {
			list = append(list, record{"setrole": oidValue(OID(r.OID)), "setconfig": datum.TextArray(r.Settings)})
		}
	}
	return list
}

func listDefaultACLs(cat Catalog) (list []record) {
	s, _ := cat.Rights()
	for i, d := range s.Defaults() {
		namespace := OID(0)
		if d.Public {
			namespace = SchemaOID("public")
		}
		list = append(list, record{
			"oid": oidValue(OID(i + 1)), "defaclrole": oidValue(OID(d.Role)), "defaclnamespace": oidValue(namespace),
			"defaclobjtype": char(byte(d.Kind)), "defaclacl": cat.ACL(d.ACL),
		})
	}
	return list
}

// ACL is the value of an access control list; null stands for the default.
func (cat Catalog) ACL(list rights.ACL) Value {
	if list == nil {
		return Value{}
	}
	s, _ := cat.Rights()
	items := make([]Value, len(list))
	for i, item := range list {
		items[i] = text(s.ItemText(item))
	}
	// As in PostgreSQL, an empty list keeps its dimension: that is how psql tells it from the default.
	return datum.ArrayValue(&datum.Array{Elem: datum.ACLItemOID, Dims: []datum.Dim{{Len: int32(len(items)), Lower: 1}}, Elems: items})
}

// schemaAccess is the access to a schema. Only the access to public can be changed.
func (cat Catalog) schemaAccess(name string) rights.Access {
	if name == "public" {
		s, _ := cat.Rights()
		return s.Schema
	}
	return rights.Access{Owner: rights.Bootstrap, ACL: rights.ACL{
		{Grantee: rights.Bootstrap, Grantor: rights.Bootstrap, Privileges: rights.Usage | rights.Create},
		{Grantee: rights.Public, Grantor: rights.Bootstrap, Privileges: rights.Usage},
	}}
}

// accessTo returns the owner and the access control list of a relation. System relations belong to the first role, and
// everyone may read them.
func accessTo(d *relation.Desc) rights.Access {
	if d.Access.Owner != 0 {
		return d.Access
	}
	return rights.Access{Owner: rights.Bootstrap, ACL: rights.ACL{
		{Grantee: rights.Bootstrap, Grantor: rights.Bootstrap, Privileges: rights.Streams.All()},
		{Grantee: rights.Public, Grantor: rights.Bootstrap, Privileges: rights.Select},
	}}
}

// ACLItem parses the text of an item of an access control list. ok is false if the text is not a valid item.
func (cat Catalog) ACLItem(text string) (item rights.Item, ok bool) {
	s, _ := cat.Rights()
	return s.ParseItem(text)
}

// sessionRole returns the OID of the role of a session, given its user name. If no role has that name, the session
// acts as the first role.
func (cat Catalog) sessionRole(user Value) Value {
	s, _ := cat.Rights()
	if r, ok := s.ByName(user.Str()); ok {
		return oidValue(OID(r.OID))
	}
	return oidValue(OID(rights.Bootstrap))
}

// AccessTo returns the access to an object that has a reg* type or is the database, and the object's kind. The kind is
// 0 for objects without access control lists. ok is false if there is no such object.
func (cat Catalog) AccessTo(typ OID, database bool, oid OID) (access rights.Access, kind rights.Kind, ok bool) {
	s, _ := cat.Rights()
	switch {
	case database:
		return s.Database, rights.Databases, true
	case typ == datum.RegnamespaceOID:
		name := schemaName(oid)
		return cat.schemaAccess(name), rights.Schemas, name != ""
	case typ == datum.RegclassOID:
		d := cat.RelationByOID(oid)
		if d == nil {
			return access, rights.Streams, false
		}
		return accessTo(d), rights.Streams, true
	}
	return access, 0, true
}
