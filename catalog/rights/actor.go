package rights

import "slices"

// An Actor is a role together with its effective privileges in one State. Its direct and indirect memberships are
// resolved once, when the Actor is made. A session keeps the Actor of its role, and makes a new one when the catalog
// has another State. So the checks of each statement cost a few comparisons, and no allocations.
type Actor struct {
	Role  *Role
	State *State
	super bool
	has   []OID      // the role itself and those whose privileges it inherits; sorted
	is    []OID      // the roles to which SET ROLE may switch; sorted
	all   Privileges // privileges on all streams, which come from predefined roles
	// nearest lists the same roles as has, in PostgreSQL's order: the role itself, then the others by distance.
	nearest []OID
}

// Actor returns the Actor of a role. ok is false if the role does not exist.
func (s *State) Actor(role OID) (a *Actor, ok bool) {
	r, ok := s.ByOID(role)
	if !ok {
		return nil, false
	}
	a = &Actor{Role: r, State: s, super: r.Has(Superuser), nearest: s.reach(r, Inherit), is: s.reach(r, 0)}
	a.has = slices.Sorted(slices.Values(a.nearest))
	slices.Sort(a.is)
	if a.Has(PgReadAllData) {
		a.all |= Select
	}
	if a.Has(PgWriteAllData) {
		a.all |= Insert | Update | Delete
	}
	return a, true
}

// Nobody returns an actor that has only the rights of PUBLIC.
func (s *State) Nobody() *Actor { return &Actor{Role: &Role{}, State: s} }

// reach returns a role, followed by the roles of which it is a direct or indirect member. It follows only the
// memberships of roles that have all of the given attributes.
func (s *State) reach(r *Role, through Attributes) []OID {
	found, seen := []OID{r.OID}, map[OID]bool{r.OID: true}
	add := func(oid OID) {
		if !seen[oid] {
			found, seen[oid] = append(found, oid), true
		}
	}
	for i := 0; i < len(found); i++ {
		member, ok := s.ByOID(found[i])
		if !ok || !member.Has(through) {
			continue
		}
		for _, m := range member.MemberOf {
			add(m.Role)
		}
		if member.OID == s.Database.Owner {
			add(PgDatabaseOwner)
		}
	}
	return found
}

// Super reports whether the role is a superuser, which may do everything.
func (a *Actor) Super() bool { return a.super }

// Replicates reports whether the role may use replication slots. The role's members do not inherit that right.
func (a *Actor) Replicates() bool { return a.super || a.Role.Has(Replication) }

// Has reports whether the actor has the privileges of the given role, without SET ROLE.
func (a *Actor) Has(role OID) bool { return a.super || has(a.has, role) }

// Is reports whether the actor is a member of the given role, and so may SET ROLE to it.
func (a *Actor) Is(role OID) bool { return a.super || has(a.is, role) }

func has(list []OID, role OID) bool {
	_, ok := slices.BinarySearch(list, role)
	return ok
}

// May reports whether the role has all privileges in p on an object of the given kind.
func (a *Actor) May(kind Kind, on *Access, p Privileges) bool {
	if a.super {
		return true
	}
	granted := a.privileges(kind, on)
	switch {
	case kind == Streams:
		granted |= a.all
	case kind == Schemas && a.all != 0:
		granted |= Usage
	}
	return p&^granted == 0
}

// MayStream reports whether the role has all privileges in p on a stream.
func (a *Actor) MayStream(on *Access, p Privileges) bool { return a.May(Streams, on, p) }

// SeesStream reports whether the role may know that a stream exists. That requires a privilege on the stream, its
// ownership, or the right to monitor the cluster.
func (a *Actor) SeesStream(on *Access) bool {
	return a.SeesAllStreams() || a.privileges(Streams, on) != 0 || a.Owns(on)
}

// SeesAllStreams reports whether SeesStream is true of every stream.
func (a *Actor) SeesAllStreams() bool { return a.super || a.all != 0 || a.Has(PgReadAllStats) }

// MaySchema reports whether the role has all privileges in p on schema public.
func (a *Actor) MaySchema(p Privileges) bool { return a.May(Schemas, &a.State.Schema, p) }

// MayDatabase reports whether the role has all privileges in p on the database.
func (a *Actor) MayDatabase(p Privileges) bool { return a.May(Databases, &a.State.Database, p) }

// MayGrantRole reports whether the actor has the admin option on a role, and so may add members to that role.
func (a *Actor) MayGrantRole(role OID) bool {
	return a.super || slices.ContainsFunc(a.is, func(oid OID) bool {
		as, ok := a.State.ByOID(oid)
		if !ok {
			return false
		}
		m, is := as.Membership(role)
		return is && m.Admin
	})
}

// Owns reports whether the role may alter and drop an object.
func (a *Actor) Owns(on *Access) bool { return a.Has(on.Owner) }

// MayGrant reports whether the role may grant the privileges in p on an object of the given kind.
func (a *Actor) MayGrant(kind Kind, on *Access, p Privileges) bool {
	return p&^a.Grantable(kind, on) == 0
}

// privileges returns the privileges that an object's ACL gives to the role.
func (a *Actor) privileges(kind Kind, on *Access) (p Privileges) {
	if on.ACL == nil {
		if has(a.has, on.Owner) {
			return kind.All()
		}
		return kind.Public()
	}
	for i := range on.ACL {
		if item := &on.ACL[i]; item.Grantee == Public || has(a.has, item.Grantee) {
			p |= item.Privileges
		}
	}
	return p
}

// Grantable returns the privileges on an object that the role may grant to others.
func (a *Actor) Grantable(kind Kind, on *Access) (p Privileges) {
	if a.Has(on.Owner) {
		return kind.All()
	}
	for i := range on.ACL {
		if item := &on.ACL[i]; has(a.has, item.Grantee) {
			p |= item.Grantable
		}
	}
	return p
}
