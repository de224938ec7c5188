package rights

import (
	"github.com/walle-log/walle/internal/quote"
)

// Grant is GRANT or REVOKE of privileges on objects.
type Grant struct {
	Revoke     bool
	Kind       Kind     // Streams, Schemas or Databases; there are no objects of other kinds
	Streams    []string // by their names
	AllStreams bool
	Privileges []string // empty means all privileges
	To         []string // names of roles; "public" is every role
	Option     bool     // WITH GRANT OPTION, or GRANT OPTION FOR in a REVOKE
	Cascade    bool
	GrantedBy  string // must be "" or the name of the acting role
}

// A value of type meant is a Grant in which the names of privileges and roles have been resolved.
type meant struct {
	Grant
	privileges Privileges
	to         []OID
}

// Grant implements GRANT … ON and REVOKE … ON.
func (e *Edit) Grant(g Grant) error {
	streams, err := e.streamsOf(g)
	if err != nil {
		return err
	}
	m, err := e.meaning(g, objectNames[g.Kind])
	if err != nil {
		return err
	}
	if g.Kind != Streams {
		e.namedRoles = append(e.namedRoles, m.to...)
	}
	switch g.Kind {
	case Schemas:
		access, err := e.grantOn(&e.now.Schema, "schema", "public", m)
		e.edit(Change{Schema: &access})
		return err
	case Databases:
		access, err := e.grantOn(&e.now.Database, "database", databaseName, m)
		e.edit(Change{Database: &access})
		return err
	}
	for _, s := range streams {
		e.namedStreams = append(e.namedStreams, s.ID)
		access, err := e.grantOn(&s.Access, "table", quote.Line(s.Name), m)
		if err != nil {
			return err
		}
		if !access.same(&s.Access) {
			e.access[s.ID] = access
		}
	}
	return nil
}

// databaseName is what errors call the only database.
const databaseName = "walle"

// objectNames has the word that error messages use for each kind of object.
var objectNames = map[Kind]string{
	Streams: "table", Sequences: "sequence", Functions: "function", Types: "type", Schemas: "schema", Databases: "database",
}

func (e *Edit) streamsOf(g Grant) (list []Stream, err error) {
	for _, name := range distinct(g.Streams) {
		s, err := e.stream(name)
		if err != nil {
			return nil, err
		}
		list = append(list, s)
	}
	if g.AllStreams {
		for s := range e.all() {
			if !s.Consumer && e.sees(&s) {
				list = append(list, s)
			}
		}
	}
	return list, nil
}

// stream finds a stream by name. A stream that the acting role may not see counts as missing.
func (e *Edit) stream(name string) (Stream, error) {
	s, ok := e.find(name)
	if !ok || !e.sees(&s) {
		return s, errorf(NoStream, "relation \"%s\" does not exist", name)
	}
	return s, nil
}

// sees reports whether the acting role may know of a stream.
func (e *Edit) sees(s *Stream) bool { return e.By.SeesStream(&s.Access) && e.By.MaySchema(Usage) }

// meaning resolves the names of the roles and privileges in a grant. kind is the word for the objects in error
// messages.
func (e *Edit) meaning(g Grant, kind string) (*meant, error) {
	m := &meant{Grant: g}
	if g.GrantedBy != "" {
		if by, err := e.role(g.GrantedBy); err != nil {
			return nil, err
		} else if by != e.By.Role {
			return nil, errorf(NotHere, "grantor must be current user")
		}
	}
	for _, name := range distinct(g.To) {
		if name == "public" {
			m.to = append(m.to, Public)
			continue
		}
		r, err := e.role(name)
		if err != nil {
			return nil, err
		}
		m.to = append(m.to, r.OID)
	}
	if len(g.Privileges) == 0 {
		m.privileges = g.Kind.All()
	}
	for _, name := range g.Privileges {
		p, ok := PrivilegeNamed(name)
		if !ok {
			return nil, errorf(BadPrivilege, "unrecognized privilege type \"%s\"", name)
		}
		if p&g.Kind.All() == 0 {
			return nil, errorf(BadGrant, "invalid privilege type %v for %s", p, kind)
		}
		m.privileges |= p
	}
	return m, nil
}

// grantOn returns the access to one object after a grant.
func (e *Edit) grantOn(on *Access, kind, name string, m *meant) (Access, error) {
	grantor, options := e.By.grantor(on, m.privileges)
	if e.By.Owns(on) {
		// A member of the owning role acts as the owner. But it may have made grants of its own, with a grant option,
		// before it became a member. Revoke those too.
		if m.Revoke && options != 0 && !e.By.super {
			rest, err := e.now.granted(*on, grantor, options, m)
			if err != nil {
				return *on, err
			}
			on = &rest
		}
		grantor, options = on.Owner, m.privileges
	}
	if options == 0 && e.By.privileges(m.Kind, on)|e.By.Grantable(m.Kind, on) == 0 {
		return *on, errorf(Denied, "permission denied for %s %s", kind, name)
	}
	e.tellMissing(name, m, options)
	if options == 0 {
		return *on, nil
	}
	return e.now.granted(*on, grantor, options, m)
}

// tellMissing warns of privileges that the acting role cannot grant or revoke.
func (e *Edit) tellMissing(name string, m *meant, options Privileges) {
	why, what := NothingGranted, "granted"
	if m.Revoke {
		why, what = NothingRevoked, "revoked"
	}
	switch {
	case options == 0 && m.Revoke:
		e.tell(why, "no privileges could be %s for \"%s\"", what, name)
	case options == 0:
		e.tell(why, "no privileges were %s for \"%s\"", what, name)
	case options == m.privileges || len(m.Privileges) == 0:
	case m.Revoke:
		e.tell(why, "not all privileges could be %s for \"%s\"", what, name)
	default:
		e.tell(why, "not all privileges were %s for \"%s\"", what, name)
	}
}

// granted returns the access after a grantor has granted or revoked some privileges.
func (s *State) granted(on Access, grantor OID, p Privileges, m *meant) (Access, error) {
	g := granting{state: s, kind: m.Kind, access: Access{Owner: on.Owner, ACL: on.List(m.Kind)}, cascade: m.Cascade}
	for _, to := range m.to {
		item := Item{Grantee: to, Grantor: grantor, Privileges: p, Grantable: p}
		var err error
		switch {
		case m.Revoke && m.Option:
			item.Privileges = 0
			err = g.revoke(item)
		case m.Revoke:
			err = g.revoke(item)
		case m.Option && to == Public:
			err = errorf(BadGrant, "grant options can only be granted to roles")
		case m.Option:
			err = g.grant(item)
		default:
			item.Grantable = 0
			err = g.grant(item)
		}
		if err != nil {
			return on, err
		}
	}
	return g.access, g.access.ACL.checkGrowth(on.ACL)
}
