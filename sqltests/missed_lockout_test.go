//go:build linux

package sqltests_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// A node that has missed NOLOGIN admits the role. That session must end when the node catches up, unlike an older one.
func TestMissedLockout_Slow(t *testing.T) {
	longtest.Slow(t)
	c := cluster(t, 3)
	asSpy := func(node int) string { return strings.Replace(c.DSN(node), "app@", "spy@", 1) }
	operator := connect(t, c.DSN(3))
	mustExec(t, operator, "CREATE USER spy")
	mustAct(t, c, 3, "stop")

	operator = connect(t, c.DSN(1))
	mustExec(t, operator, "GRANT CREATE ON SCHEMA public TO spy") // so n1 surely knows the role
	older := connect(t, asSpy(1))
	mustExec(t, operator, "ALTER ROLE spy NOLOGIN")
	mustExec(t, older, "SELECT 1")

	mustAct(t, c, 1, "kill")
	mustAct(t, c, 2, "kill")
	mustAct(t, c, 3, "start")
	later := connect(t, asSpy(3))
	mustAct(t, c, 1, "start")
	_, err := later.WaitForNotification(t.Context())
	if told, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.Contains(told.Message, "login is no longer valid") {
		t.Errorf("the session ends with %v", err)
	}
}
