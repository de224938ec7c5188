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
