package rights

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/replication"
)

// world is a cluster with the streams s and t, on which a test runs statements. The expected answers are
// those of PostgreSQL 15.
type world struct {
	t       *testing.T
	state   *State
	streams []Stream
}

func newWorld(t *testing.T) *world {
	return &world{t, Initial(), []Stream{
		{ID: 16, Name: "s", Access: Access{Owner: Bootstrap}}, {ID: 17, Name: "t", Access: Access{Owner: Bootstrap}},
	}}
}

func (w *world) Find(name string) (Stream, bool) {
	i := slices.IndexFunc(w.streams, func(s Stream) bool { return s.Name == name })
	if i < 0 {
		return Stream{}, false
	}
	return w.streams[i], true
}

func (w *world) All() iter.Seq[Stream] { return slices.Values(w.streams) }

// as runs a statement in the name of a role, and demands its error or notices; "" is none.
func (w *world) as(role, want string, do func(*Edit) error) {
	w.t.Helper()
	by, ok := w.state.ByName(role)
	if !ok {
		w.t.Fatalf("no role %s", role)
	}
	e, err := w.state.NewEdit(by.OID, w)
	if err != nil {
		w.t.Fatal(err)
	}
	var told []string
	if err := do(e); err != nil {
		var refused *Error
		if !errors.As(err, &refused) {
			w.t.Fatal(err)
		}
		told = append(told, strings.TrimSuffix(refused.Message+": "+strings.ReplaceAll(refused.Detail, "\n", ", "), ": "))
	} else {
		for _, n := range e.Notices {
			told = append(told, n.Message)
		}
		w.apply(e)
	}
	if got := strings.Join(told, "; "); got != want {
		w.t.Errorf("%s got %q, want %q", role, got, want)
	}
}

func (w *world) apply(e *Edit) {
	c, changed := e.Change()
	if !changed {
		return
	}
	w.state = w.state.With(&c, w.state.Version+1)
	for _, a := range c.Streams {
		for i := range w.streams {
			if slices.Contains(a.Streams, w.streams[i].ID) {
				w.streams[i].Access = a.Access
			}
		}
	}
}

// create makes roles with attributes.
func (w *world) create(set Attributes, names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.as("walle", "", func(e *Edit) error { return e.CreateRole(name, RoleOptions{Set: set}) })
	}
}

func (w *world) grant(role, want string, g Grant) {
	w.t.Helper()
	if g.Kind == 0 {
		g.Kind = Streams
	}
	w.as(role, want, func(e *Edit) error { return e.Grant(g) })
}

func (w *world) wantACL(stream, want string) {
	w.t.Helper()
	s, _ := w.Find(stream)
	owner, _ := w.state.ByOID(s.Owner)
	list := []string{owner.Name + ":"}
	for _, item := range s.ACL {
		list = append(list, w.state.ItemText(item))
	}
	if got := strings.Join(list, " "); got != want {
		w.t.Errorf("%s has %q, want %q", stream, got, want)
	}
}

func TestRoles(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "anna", "ben")
	w.create(CreateRole, "clerk")
	w.create(Superuser, "chief")
	limit, verifier := -2, "SCRAM-SHA-256$…"
	for _, test := range []struct {
		by, want string
		do       func(*Edit) error
	}{
		{"walle", `role "anna" already exists`, func(e *Edit) error { return e.CreateRole("anna", RoleOptions{}) }},
		{"walle", `role name "pg_x" is reserved: Role names starting with "pg_" are reserved.`, func(e *Edit) error { return e.CreateRole("pg_x", RoleOptions{}) }},
		{"walle", `role "x" does not exist`, func(e *Edit) error { return e.CreateRole("y", RoleOptions{In: []string{"x"}}) }},
		{"walle", `invalid connection limit: -2`, func(e *Edit) error { return e.CreateRole("y", RoleOptions{ConnectionLimit: &limit}) }},
		{"walle", `role name "pg_monitor" is reserved: Cannot alter reserved roles.`, func(e *Edit) error { return e.AlterRole("pg_monitor", RoleOptions{Set: Login}) }},
		{"walle", `permission denied to alter role: The bootstrap user must have the SUPERUSER attribute.`, func(e *Edit) error { return e.AlterRole("walle", RoleOptions{Clear: Superuser}) }},
		{"walle", `current user cannot be dropped`, func(e *Edit) error { return e.DropRoles([]string{"walle"}, false) }},
		{"walle", `cannot drop role pg_monitor because it is required by the database system`, func(e *Edit) error { return e.DropRoles([]string{"pg_monitor"}, false) }},
		{"walle", `role "x" does not exist, skipping`, func(e *Edit) error { return e.DropRoles([]string{"x"}, true) }},
		{"anna", `permission denied to create role`, func(e *Edit) error { return e.CreateRole("x", RoleOptions{}) }},
		{"anna", `permission denied to drop role`, func(e *Edit) error { return e.DropRoles([]string{"ben"}, false) }},
		{"anna", `permission denied to rename role`, func(e *Edit) error { return e.RenameRole("ben", "x") }},
		{"anna", `current user cannot be renamed`, func(e *Edit) error { return e.RenameRole("anna", "x") }},
		{"anna", `permission denied`, func(e *Edit) error { return e.AlterRole("ben", RoleOptions{Verifier: &verifier}) }},
		{"anna", ``, func(e *Edit) error { return e.AlterRole("anna", RoleOptions{Verifier: &verifier}) }},
		{"anna", `permission denied`, func(e *Edit) error { return e.AlterRole("anna", RoleOptions{Set: Login}) }},
		{"clerk", `must be superuser to create superusers`, func(e *Edit) error { return e.CreateRole("x", RoleOptions{Set: Superuser}) }},
		{"clerk", `must be superuser to alter superuser roles or change superuser attribute`, func(e *Edit) error { return e.AlterRole("chief", RoleOptions{Verifier: &verifier}) }},
		{"clerk", `must be superuser to alter superuser roles or change superuser attribute`, func(e *Edit) error { return e.AlterRole("clerk", RoleOptions{Set: Superuser}) }},
		{"clerk", `must be superuser to change bypassrls attribute`, func(e *Edit) error { return e.AlterRole("anna", RoleOptions{Set: BypassRLS}) }},
		{"clerk", `must be superuser to drop superusers`, func(e *Edit) error { return e.DropRoles([]string{"chief"}, false) }},
		{"clerk", `must be superuser to alter superusers`, func(e *Edit) error {
			return e.GrantRoles(Membering{Roles: []string{"chief"}, Members: []string{"clerk"}})
		}},
		{"clerk", ``, func(e *Edit) error { return e.RenameRole("ben", "benjamin") }},
		{"clerk", ``, func(e *Edit) error { return e.DropRoles([]string{"benjamin"}, false) }},
		{"clerk", ``, func(e *Edit) error { return e.CreateRole("ben", RoleOptions{In: []string{"anna"}}) }},
	} {
		w.as(test.by, test.want, test.do)
	}
	if ben, _ := w.state.ByName("ben"); ben.OID != FirstOID+4 || len(ben.MemberOf) != 1 {
		t.Errorf("the new ben is %+v: a session of the old one would have its rights", ben)
	}
}

func TestMemberships(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "a", "b", "c")
	give := func(by, want, role, to string, admin bool) {
		t.Helper()
		w.as(by, want, func(e *Edit) error {
			return e.GrantRoles(Membering{Roles: []string{role}, Members: []string{to}, Admin: admin})
		})
	}
	take := func(by, want, role, from string, admin bool) {
		t.Helper()
		w.as(by, want, func(e *Edit) error {
			return e.RevokeRoles(Membering{Roles: []string{role}, Members: []string{from}, Admin: admin})
		})
	}
	give("walle", "", "a", "b", false)
	give("walle", `role "b" is already a member of role "a"`, "a", "b", false)
	give("walle", `role "b" is a member of role "a"`, "b", "a", false)
	give("walle", `role "a" is a member of role "a"`, "a", "a", false)
	give("walle", `role "pg_database_owner" cannot have explicit members`, "pg_database_owner", "a", false)
	give("b", `must have admin option on role "a"`, "a", "c", false)
	give("walle", "", "a", "b", true)
	give("b", "", "a", "c", false)
	give("c", `must have admin option on role "a"`, "a", "c", true)
	take("walle", "", "a", "b", true)
	take("b", `must have admin option on role "a"`, "a", "c", false)
	take("walle", "", "a", "b", false)
	take("walle", `role "b" is not a member of role "a"`, "a", "b", false)
}

func TestGrants(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "a", "b", "c")
	to := func(names ...string) []string { return names }
	s := to("s")
	w.grant("walle", `relation "x" does not exist`, Grant{Streams: to("x"), To: to("a")})
	w.grant("walle", `role "x" does not exist`, Grant{Streams: s, To: to("x")})
	w.grant("walle", `unrecognized privilege type "foo"`, Grant{Streams: s, To: to("a"), Privileges: to("foo")})
	w.grant("walle", `invalid privilege type USAGE for table`, Grant{Streams: s, To: to("a"), Privileges: to("usage")})
	w.grant("walle", `grant options can only be granted to roles`, Grant{Streams: s, To: to("public"), Option: true})
	w.grant("a", `relation "s" does not exist`, Grant{Streams: s, To: to("b")})

	read := Grant{Streams: s, Privileges: to("select"), To: to("a"), Option: true}
	w.grant("walle", "", read)
	w.wantACL("s", "walle: walle=arwdDxt/walle a=r*/walle")
	w.grant("a", `not all privileges were granted for "s"`, Grant{Streams: s, Privileges: to("select", "insert"), To: to("b"), Option: true})
	w.grant("a", `no privileges were granted for "s"`, Grant{Streams: s, Privileges: to("insert"), To: to("b")})
	w.grant("a", `no privileges could be revoked for "s"`, Grant{Revoke: true, Streams: s, Privileges: to("insert"), To: to("b")})
	w.grant("b", `grant options cannot be granted back to your own grantor`, read)
	w.grant("b", "", Grant{Streams: s, To: to("public")})
	w.wantACL("s", "walle: walle=arwdDxt/walle a=r*/walle b=r*/a =r/b")

	read.Revoke = true
	w.grant("walle", `dependent privileges exist`, read)
	read.Cascade = true
	w.grant("walle", "", read)
	w.wantACL("s", "walle: walle=arwdDxt/walle a=r/walle")
	w.grant("walle", "", Grant{Revoke: true, Streams: s, To: to("walle", "a")})
	w.wantACL("s", "walle:")
	w.grant("walle", "", Grant{AllStreams: true, Privileges: to("INSERT"), To: to("c", "public")})
	w.wantACL("s", "walle: c=a/walle =a/walle")
	w.wantACL("t", "walle: walle=arwdDxt/walle c=a/walle =a/walle")
}

// A role must not go while something refers to it, and REASSIGN and DROP OWNED must find all of that.
func TestOwners(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "a", "b", "c")
	own := func(by, want, to string) {
		t.Helper()
		w.as(by, want, func(e *Edit) error { return e.SetOwner("s", to) })
	}
	drop := func(want string) {
		t.Helper()
		w.as("walle", want, func(e *Edit) error { return e.DropRoles([]string{"a"}, false) })
	}
	w.grant("walle", "", Grant{Streams: []string{"s", "t"}, Privileges: []string{"select"}, To: []string{"a", "b"}})
	own("a", `must be owner of table s`, "a")
	own("walle", "", "a")
	w.wantACL("s", "a: a=arwdDxt/a b=r/a")
	own("a", `must be member of role "b"`, "b")
	w.as("walle", "", func(e *Edit) error { return e.GrantRoles(Membering{Roles: []string{"b"}, Members: []string{"a"}}) })
	own("a", `permission denied for schema public`, "b")
	w.grant("walle", "", Grant{Kind: Schemas, To: []string{"a"}})
	w.as("walle", "", func(e *Edit) error {
		return e.AlterDefaults(AlterDefaults{For: []string{"b"}, Public: true, Grant: Grant{Kind: Streams, To: []string{"a"}}})
	})
	drop(`role "a" cannot be dropped because some objects depend on it: privileges for schema public, owner of table s, ` +
		`privileges for table t, privileges for default privileges on new relations belonging to role b in schema public`)
	w.as("c", `must be owner of schema public`, func(e *Edit) error { return e.SetOwnerOf(Schemas, "public", "c") })
	w.as("c", `must be owner of database walle`, func(e *Edit) error { return e.SetOwnerOf(Databases, "walle", "c") })
	w.as("c", `permission denied to reassign objects`, func(e *Edit) error { return e.ReassignOwned([]string{"a"}, "c") })
	w.as("walle", "", func(e *Edit) error { return e.ReassignOwned([]string{"a"}, "c") })
	w.wantACL("s", "c: c=arwdDxt/c b=r/c")
	w.as("c", `permission denied to drop objects`, func(e *Edit) error { _, err := e.DropOwned([]string{"a"}); return err })
	w.as("walle", "", func(e *Edit) error {
		streams, err := e.DropOwned([]string{"a", "c"})
		if len(streams) != 1 || streams[0].Name != "s" {
			return fmt.Errorf("would drop %v", streams)
		}
		return err
	})
	w.wantACL("t", "walle: walle=arwdDxt/walle b=r/walle")
	drop("")
}

// DROP OWNED must not let a plain member of a group revoke what others have granted to that group.
func TestDropOwnedByMember(t *testing.T) {
	w := newWorld(t)
	w.create(Login|Inherit, "readers", "member", "admin")
	w.as("walle", "", func(e *Edit) error {
		return e.AlterRole("readers", RoleOptions{Members: []string{"member"}, Admins: []string{"admin"}})
	})
	w.grant("walle", "", Grant{Streams: []string{"s"}, Privileges: []string{"select"}, To: []string{"readers", "member"}})
	dropOwned := func(by, user, want, role string) {
		t.Helper()
		session, _ := w.state.ByName(user)
		w.as(by, want, func(e *Edit) error {
			e.SessionUser = session.OID
			_, err := e.DropOwned([]string{role})
			return err
		})
	}
	const warning = `not all privileges could be revoked from role "readers"`
	dropOwned("member", "member", warning, "readers")
	dropOwned("readers", "member", warning, "readers") // after SET ROLE
	dropOwned("member", "member", "", "member")
	w.wantACL("s", "walle: walle=arwdDxt/walle readers=r/walle")
	dropOwned("admin", "admin", "", "readers")
	w.wantACL("s", "walle: walle=arwdDxt/walle")
}

// Default privileges whose only grantee is gone must not prevent a DROP of their role.
func TestDropOwnedRemovesEmptyDefaults(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "a", "b")
	w.as("a", "", func(e *Edit) error {
		return e.AlterDefaults(AlterDefaults{Grant: Grant{Kind: Streams, To: []string{"b"}}})
	})
	w.as("walle", "", func(e *Edit) error { _, err := e.DropOwned([]string{"b"}); return err })
	w.as("walle", "", func(e *Edit) error { return e.DropRoles([]string{"a", "b"}, false) })
}

// A role that has become a member of the owner must still be able to revoke what it has granted before.
func TestRevokeAfterJoiningOwner(t *testing.T) {
	w := newWorld(t)
	w.create(Login|Inherit, "owner", "a", "b")
	w.as("walle", "", func(e *Edit) error { return e.SetOwner("s", "owner") })
	streams, read := []string{"s"}, []string{"select"}
	w.grant("owner", "", Grant{Streams: streams, Privileges: read, To: []string{"a"}, Option: true})
	w.grant("a", "", Grant{Streams: streams, Privileges: read, To: []string{"b"}})
	w.as("walle", "", func(e *Edit) error { return e.AlterRole("owner", RoleOptions{Members: []string{"a"}}) })
	w.grant("a", "", Grant{Streams: streams, Privileges: read, To: []string{"b"}})
	w.wantACL("s", "owner: owner=arwdDxt/owner a=r*/owner b=r/a b=r/owner")
	w.grant("a", "", Grant{Revoke: true, Streams: streams, Privileges: read, To: []string{"b"}})
	w.wantACL("s", "owner: owner=arwdDxt/owner a=r*/owner")
}

func TestDefaults(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "a", "b")
	alter := func(by, want string, d AlterDefaults) {
		t.Helper()
		d.Grant.Kind = Streams
		w.as(by, want, func(e *Edit) error { return e.AlterDefaults(d) })
	}
	read := Grant{Privileges: []string{"select"}, To: []string{"b"}}
	alter("a", `must be member of role "b"`, AlterDefaults{For: []string{"b"}, Grant: read})
	alter("a", `invalid privilege type USAGE for relation`, AlterDefaults{Grant: Grant{Privileges: []string{"usage"}, To: []string{"b"}}})
	alter("a", "", AlterDefaults{Grant: read})
	alter("a", "", AlterDefaults{Grant: Grant{Privileges: []string{"insert"}, To: []string{"b"}}, Public: true})
	a, _ := w.state.ByName("a")
	w.streams = append(w.streams, Stream{ID: replication.StreamID(18), Name: "new", Access: w.state.NewStream(a.OID)})
	w.wantACL("new", "a: a=arwdDxt/a b=ar/a")
	read.Revoke = true
	alter("a", "", AlterDefaults{Grant: read})
	if d := w.state.Defaults(); len(d) != 1 || !d[0].Public {
		t.Errorf("defaults %v", d)
	}
}

// A role has each setting once, and the last value counts.
func TestSettings(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "a", "b")
	set := func(by, want, setting string) {
		t.Helper()
		w.as(by, want, func(e *Edit) error { return e.SetRole("a", setting) })
	}
	set("a", "", "work_mem=1MB")
	set("a", "", "timezone=UTC")
	set("b", "permission denied", "timezone=UTC")
	set("a", "", "work_mem=2MB")
	a, _ := w.state.ByName("a")
	if !slices.Equal(a.Settings, []string{"timezone=UTC", "work_mem=2MB"}) {
		t.Errorf("settings %q", a.Settings)
	}
	w.as("a", "", func(e *Edit) error { return e.ResetRole("a", func(p string) bool { return p == "timezone" }) })
	if a, _ = w.state.ByName("a"); !slices.Equal(a.Settings, []string{"timezone=UTC"}) {
		t.Errorf("settings %q", a.Settings)
	}
}

// A restore from the archive would otherwise grant to the role that has taken the old name.
func TestRenameRestatesAccess(t *testing.T) {
	w := newWorld(t)
	w.as("walle", "", func(e *Edit) error { return e.CreateRole("a", RoleOptions{}) })
	w.grant("walle", "", Grant{Streams: []string{"t"}, Privileges: []string{"select"}, To: []string{"a"}})
	w.as("walle", "", func(e *Edit) error {
		err := e.RenameRole("a", "b")
		if c, _ := e.Change(); fmt.Sprint(c.Streams) != fmt.Sprint([]StreamAccess{{Streams: []replication.StreamID{17}, Access: w.streams[1].Access}}) {
			t.Errorf("the change has %v", c.Streams)
		}
		return err
	})
}
