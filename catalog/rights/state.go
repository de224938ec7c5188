package rights

import (
	"slices"
	"strings"
	"sync"

	"github.com/walle-log/walle/replication"
)

// State holds all roles, the access to the schema and the database, and the default privileges. The access to a
// stream is not here: the catalog keeps it in the stream's description. A State is immutable. The catalog makes a new
// one for each change, so equal pointers mean that nothing has changed.
type State struct {
	// Version is the catalog's version at the last change of rights; 0 if there was none.
	Version  replication.EntryID
	Schema   Access // the access to schema public
	Database Access
	Last     OID       // the last OID that was assigned to a role
	roles    []*Role   // in the order of their OIDs
	byName   []*Role   // the same roles, sorted by name
	defaults []Default // in the order of their keys
}

// Initial returns the state of a new cluster: it has the role walle, and the predefined ones.
func Initial() *State { return initial() }

var initial = sync.OnceValue(func() *State {
	s := &State{
		Schema: Access{Owner: PgDatabaseOwner, ACL: ACL{
			{Grantee: PgDatabaseOwner, Grantor: PgDatabaseOwner, Privileges: Usage | Create},
			{Grantee: Public, Grantor: PgDatabaseOwner, Privileges: Usage},
		}},
		Database: Access{Owner: Bootstrap},
		Last:     FirstOID - 1,
	}
	s.replace(nil, predefined())
	return s
})

// Roles lists the roles in the order of their OIDs. The caller must not change the list.
func (s *State) Roles() []*Role { return s.roles }

// ByOID finds a role.
func (s *State) ByOID(oid OID) (*Role, bool) {
	i, ok := slices.BinarySearchFunc(s.roles, oid, (*Role).compareOID)
	if !ok {
		return nil, false
	}
	return s.roles[i], true
}

// ByName finds a role by its name.
func (s *State) ByName(name string) (*Role, bool) {
	i, ok := slices.BinarySearchFunc(s.byName, name, (*Role).compareName)
	if !ok {
		return nil, false
	}
	return s.byName[i], true
}

func (r *Role) compareOID(oid OID) int      { return int(r.OID) - int(oid) }
func (r *Role) compareName(name string) int { return strings.Compare(r.Name, name) }

// replace removes the dropped roles, and all memberships in them. It then adds roles, replacing any existing role
// with the same OID. It modifies s, so the caller must own s.
func (s *State) replace(dropped []OID, roles []*Role) {
	put := make(map[OID]*Role, len(roles))
	for _, r := range roles {
		put[r.OID] = r
	}
	list := slices.Clone(roles)
	for _, r := range s.roles {
		if put[r.OID] == nil && !slices.Contains(dropped, r.OID) {
			list = append(list, r.withoutMemberships(dropped))
		}
	}
	slices.SortFunc(list, func(a, b *Role) int { return a.compareOID(b.OID) })
	s.roles = list
	s.byName = slices.SortedFunc(slices.Values(list), func(a, b *Role) int { return a.compareName(b.Name) })
}

// Default holds the privileges that ALTER DEFAULT PRIVILEGES has set for a role's new objects of one kind.
type Default struct {
	Role OID
	Kind Kind
	// Public means that the default is for objects in schema public, and is added to the role's general default. A
	// general default replaces the built-in one.
	Public bool
	ACL    ACL // nil removes the Default
}

func (d Default) compare(o Default) int {
	switch {
	case d.Role != o.Role:
		return int(d.Role) - int(o.Role)
	case d.Public != o.Public && o.Public:
		return -1
	case d.Public != o.Public:
		return 1
	}
	return int(d.Kind) - int(o.Kind)
}

// Defaults lists what ALTER DEFAULT PRIVILEGES has set. The caller must not change it.
func (s *State) Defaults() []Default { return s.defaults }

func (s *State) defaultOf(key Default) (ACL, bool) {
	i, ok := slices.BinarySearchFunc(s.defaults, key, Default.compare)
	if !ok {
		return nil, false
	}
	return s.defaults[i].ACL, true
}

// NewStream returns the initial access to a stream that owner creates, according to the default privileges.
func (s *State) NewStream(owner OID) Access {
	everywhere, set := s.defaultOf(Default{Role: owner, Kind: Streams})
	public, setPublic := s.defaultOf(Default{Role: owner, Kind: Streams, Public: true})
	if !set && !setPublic {
		return Access{Owner: owner}
	}
	built := DefaultACL(Streams, owner)
	acl := everywhere
	if !set {
		acl = built
	}
	for _, item := range public {
		acl = acl.with(item)
	}
	if acl.equal(built) {
		acl = nil
	}
	return Access{Owner: owner, ACL: acl}
}

// Change is the difference between two States, together with changes of the access to streams.
type Change struct {
	Last     OID    // State.Last, if that has changed
	Roles    []Role // the new and the changed roles
	Dropped  []OID
	Schema   *Access // nil means unchanged
	Database *Access // nil means unchanged
	Defaults []Default
	// Streams lists the streams whose access has changed. The catalog ignores those that no longer exist.
	Streams []StreamAccess
}

// StreamAccess is the new access to some streams.
type StreamAccess struct {
	Access
	Streams []replication.StreamID
}

// With returns the state after a change. Dropping a role also removes its memberships in other roles, and the
// memberships of other roles in it.
func (s *State) With(c *Change, version replication.EntryID) *State {
	to := *s
	to.Version = version
	if len(c.Dropped)+len(c.Roles) > 0 {
		roles := make([]*Role, len(c.Roles))
		for i := range c.Roles {
			roles[i] = &c.Roles[i]
		}
		to.replace(c.Dropped, roles)
	}
	to.Last = max(to.Last, c.Last)
	if c.Schema != nil {
		to.Schema = *c.Schema
	}
	if c.Database != nil {
		to.Database = *c.Database
	}
	for _, d := range c.Defaults {
		to.setDefault(d)
	}
	return &to
}

func (s *State) setDefault(d Default) {
	i, replaces := slices.BinarySearchFunc(s.defaults, d, Default.compare)
	s.defaults = slices.Clone(s.defaults)
	if replaces {
		s.defaults = slices.Delete(s.defaults, i, i+1)
	}
	if d.ACL != nil {
		s.defaults = slices.Insert(s.defaults, i, d)
	}
}

// Since returns the change that leads from an older state to s.
func (s *State) Since(old *State) Change {
	c := Change{}
	if s.Last != old.Last {
		c.Last = s.Last
	}
	for _, r := range s.roles {
		if was, ok := old.ByOID(r.OID); !ok || was != r {
			c.Roles = append(c.Roles, *r)
		}
	}
	for _, r := range old.roles {
		if _, ok := s.ByOID(r.OID); !ok {
			c.Dropped = append(c.Dropped, r.OID)
		}
	}
	if !s.Schema.same(&old.Schema) {
		c.Schema = &s.Schema
	}
	if !s.Database.same(&old.Database) {
		c.Database = &s.Database
	}
	for _, d := range s.defaults {
		if acl, ok := old.defaultOf(d); !ok || !slices.Equal(acl, d.ACL) {
			c.Defaults = append(c.Defaults, d)
		}
	}
	for _, d := range old.defaults {
		if _, ok := s.defaultOf(d); !ok {
			d.ACL = nil
			c.Defaults = append(c.Defaults, d)
		}
	}
	return c
}

func (a *Access) same(b *Access) bool {
	return a.Owner == b.Owner && (a.ACL == nil) == (b.ACL == nil) && slices.Equal(a.ACL, b.ACL)
}
