package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/engine/enginetest"
)

// TestRoleKeepsItsQuota fails if a role finds a spelling of ALTER ROLE that changes what only a superuser may set.
func TestRoleKeepsItsQuota(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "tenant")
		admin, tenant := p.as("walle", 0), p.as("tenant", 0)
		exec(t, admin, "ALTER ROLE tenant SET max_streams = 1")
		for _, action := range []string{
			"SET TRANSACTION READ ONLY", "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY", "RESET ALL",
			`RESET "max_streams=100"`, `RESET "max_ſtreams"`, `SET "max_streams=1.x" = 2`, "SET max_streams FROM CURRENT",
			"IN DATABASE walle RESET ALL", "IN DATABASE walle SET max_streams TO DEFAULT",
		} {
			t.Log(action, run(tenant, "ALTER ROLE tenant "+action))
			eventually(t, admin, "{max_streams=1}", "SELECT rolconfig::text FROM pg_roles WHERE rolname = 'tenant'")
		}
	})
}

// TestResetReturnsToLogin fails if RESET forgets a value with which the session began.
func TestResetReturnsToLogin(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna", "team")
		exec(t, p.as("walle", 0), "GRANT team TO anna", "ALTER ROLE anna SET app.tenant = 7", "ALTER ROLE anna SET role = team")
		anna := p.as("anna", 0)
		for _, reset := range [][]string{
			{"RESET app.tenant", "RESET SESSION AUTHORIZATION"},
			{"SELECT set_config('app.tenant', NULL, false)", "SET SESSION AUTHORIZATION DEFAULT"},
			{"RESET ALL", "RESET ROLE"},
			{"DISCARD ALL"},
			{"BEGIN", "SET LOCAL app.tenant TO DEFAULT", "SET LOCAL SESSION AUTHORIZATION DEFAULT"},
		} {
			exec(t, anna, "SET app.tenant = 8", "SET ROLE NONE")
			exec(t, anna, reset...)
			eventually(t, anna, "7 team", "SELECT current_setting('app.tenant') || ' ' || current_user")
		}
		exec(t, anna, "COMMIT")
		eventually(t, anna, "8 anna", "SELECT current_setting('app.tenant') || ' ' || current_user")
	})
}

// TestDropOwnedRevokesAll fails if a grant outlives the grant option from which it came, two steps away.
func TestDropOwnedRevokesAll(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "a", "b", "c")
		admin := p.as("walle", 0)
		exec(t, admin, "GRANT CREATE ON SCHEMA public TO a WITH GRANT OPTION")
		exec(t, p.as("a", 0), "GRANT CREATE ON SCHEMA public TO b WITH GRANT OPTION")
		exec(t, p.as("b", 0), "GRANT CREATE ON SCHEMA public TO c")
		exec(t, admin, "DROP OWNED BY a")
		if got := run(p.as("c", 0), "CREATE STREAM s"); got != "42501 permission denied for schema public" {
			t.Errorf("c creates a stream: %q", got)
		}
	})
}
