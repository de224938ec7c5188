package sqltests_test

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// Drivers that look for a primary must skip the last survivor of a cluster until a majority is back. The commands must get in.
func TestLastSurvivor_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c, walle, psql := cluster(t, 3), walleBinary(t), installed.Client(t, "psql")
	awaitAccepted := func(dsn string, want bool) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			conn, err := pgx.Connect(t.Context(), dsn)
			if err == nil {
				conn.Close(t.Context())
			}
			if (err == nil) == want {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("the error of pgx for %s is still %v", dsn, err)
			}
		}
	}
	prints := func(want, program string, args ...string) {
		t.Helper()
		cmd := exec.Command(program, append(args, "-c", "SELECT 'standby: ' || pg_is_in_recovery()")...)
		cmd.Env = append(cmd.Environ(), "LC_ALL=C")
		if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Errorf("%s does not print %q:\n%s", cmd, want, out)
		}
	}
	refusals := map[string]string{
		c.DSN(1) + "&target_session_attrs=read-write": "session is read-only",
		c.DSN(1) + "&target_session_attrs=primary":    "server is in hot standby mode",
	}
	mustAct(t, c, 2, "kill")
	mustAct(t, c, 3, "kill")
	for dsn, refusal := range refusals {
		awaitAccepted(dsn, false)
		prints(refusal, psql, "-X", "-d", dsn)
		prints("standby: false", psql, "-X", "-d", dsn+"&options=-cappend_timeout%3D0")
		prints("standby: true", walle, "sql", "--dsn", dsn)
		prints("standby: true", walle, "sql", "--dsn", dsn, "--", "-X")
	}
	mustAct(t, c, 2, "start")
	for dsn := range refusals {
		awaitAccepted(dsn, true)
		prints("standby: false", psql, "-X", "-d", dsn)
	}
}
