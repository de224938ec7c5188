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

// Drivers that want to write must skip the last survivor of a cluster until a majority is back, and those that look for a
// standby must not find one. The commands must get in.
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
		cmd := exec.Command(program, append(args, "-c", "SELECT 'read-only: ' || current_setting('transaction_read_only')")...)
		cmd.Env = append(cmd.Environ(), "LC_ALL=C")
		if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Errorf("%s does not print %q:\n%s", cmd, want, out)
		}
	}
	writable, standby := c.DSN(1)+"&target_session_attrs=read-write", c.DSN(1)+"&target_session_attrs=standby"
	mustAct(t, c, 2, "kill")
	mustAct(t, c, 3, "kill")
	awaitAccepted(writable, false)
	prints("session is read-only", psql, "-X", "-d", writable)
	prints("read-only: off", psql, "-X", "-d", writable+"&options=-cappend_timeout%3D0")
	prints("read-only: on", walle, "sql", "--dsn", writable)
	prints("read-only: on", walle, "sql", "--dsn", writable, "--", "-X")
	awaitAccepted(standby, false)
	prints("server is not in hot standby mode", psql, "-X", "-d", standby)
	mustAct(t, c, 2, "start")
	awaitAccepted(writable, true)
	prints("read-only: off", psql, "-X", "-d", writable)
}
