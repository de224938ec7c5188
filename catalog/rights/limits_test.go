package rights

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A short statement must not cost the product of its lists while other statements about roles wait.
func TestRepeatedNames(t *testing.T) {
	w := newWorld(t)
	w.create(Login, "a", "b")
	as, bs := slices.Repeat([]string{"a"}, 200_000), slices.Repeat([]string{"b"}, 200_000)
	w.as("a", "", func(e *Edit) error {
		return e.AlterDefaults(AlterDefaults{For: as, Grant: Grant{Kind: Streams, To: bs}})
	})
	w.as("walle", "", func(e *Edit) error { return e.GrantRoles(Membering{Roles: as, Members: bs}) })
	w.as("walle", "", func(e *Edit) error {
		return e.Grant(Grant{Kind: Streams, Streams: slices.Repeat([]string{"s"}, 200_000), To: bs})
	})
}

// A list of grants, and all roles together, stop growing at their limits. They can always shrink.
func TestSizeLimits(t *testing.T) {
	w := newWorld(t)
	w.create(CreateRole, "admin")
	var many Change
	setting := []string{"a.b=" + strings.Repeat("x", stateMax/aclMax)}
	for i := range OID(aclMax + 1) {
		many.Last = w.state.Last + 1 + i
		many.Roles = append(many.Roles, Role{OID: many.Last, Name: fmt.Sprint("r", i), Settings: setting})
		w.streams[0].ACL = append(w.streams[0].ACL, Item{Grantee: many.Last, Grantor: Bootstrap, Privileges: Select})
	}
	w.state = w.state.With(&many, 1)

	grant := func(g Grant) func(*Edit) error {
		g.Kind, g.Streams = Streams, []string{"s"}
		return func(e *Edit) error { return e.Grant(g) }
	}
	w.as("walle", "an object cannot have more than 10000 grants", grant(Grant{To: []string{"admin"}}))
	w.as("walle", "", grant(Grant{To: []string{"r1"}, Revoke: true}))

	allowed := func(by, setting string) bool {
		role, _ := w.state.ByName(by)
		e, _ := w.state.NewEdit(role.OID, w)
		return e.SetRole("r1", setting) == nil && e.CheckSize() == nil
	}
	if allowed("admin", "a.c=1") || !allowed("admin", "a.b=") || !allowed("walle", "a.c=1") {
		t.Error("only a superuser may make the roles grow beyond the limit")
	}
}
