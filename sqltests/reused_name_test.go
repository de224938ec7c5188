package sqltests_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/walle-log/walle/tools/longtest"
)

// TestReusedName_Slow fails if any reader finds the values of a dropped column under its name, once a new column has that.
// The consumers and the slot are older than the change, and have not read the old rows yet.
func TestReusedName_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c, backups := cluster(t, 3), t.TempDir()
	owner, reader := connect(t, c.DSN(1)), connect(t, c.DSN(2))
	walle := func(command string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), walleBinary(t), append([]string{command, "--dsn", c.DSN(3)}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("walle %s: %v\n%s", command, err, out)
		}
		return string(out)
	}
	mustExec(t, owner, "CREATE TABLE t (id serial PRIMARY KEY, ref text)", "CREATE CONSUMER single ON t",
		"CREATE CONSUMER jobs ON t WITH (readers = 'any')")
	slot := newReplica(t, c.DSN(3))
	slot.create("slot", false)
	mustExec(t, owner, "INSERT INTO t (ref) VALUES ('former')")
	walle("backup", backups)
	mustExec(t, owner, "ALTER TABLE t DROP ref", "ALTER TABLE t ADD ref text DEFAULT 'missing'", "INSERT INTO t (ref) VALUES ('former')",
		"ALTER TABLE t DROP ref, ADD ref text DEFAULT 'missing'", "INSERT INTO t (ref) VALUES ('present')")
	walle("backup", backups)
	walle("restore", backups, "--stream", "t", "--as", "restored")

	query := func(sql string) string {
		results, err := reader.PgConn().Exec(t.Context(), sql).ReadAll()
		noError(t, err)
		return fmt.Sprintf("%s", results[len(results)-1].Rows)
	}
	var copied, replicated strings.Builder
	_, err := reader.PgConn().CopyTo(t.Context(), &copied, "COPY t TO STDOUT")
	noError(t, err)
	slot.must(slot.start("slot", "t", 0))
	for rows := 0; rows < 3; {
		xlog, err := slot.message()
		slot.must(err)
		parsed, err := pglogrepl.Parse(xlog.WALData)
		slot.must(err)
		if _, isRow := parsed.(*pglogrepl.InsertMessage); isRow {
			replicated.Write(xlog.WALData)
			rows++
		}
	}
	mustExec(t, reader, "CLAIM CONSUMER single")
	for way, got := range map[string]string{
		"query": query("SELECT t FROM t"), "JSON": query("SELECT to_json(t) FROM t"), "restore": query("TABLE restored"),
		"tail": query("SELECT * FROM tail('t', 1) LIMIT 3"), "page": query("SELECT * FROM walle.read('t', after => NULL)"),
		"consumer": query("RECEIVE FROM single LIMIT 3 WAIT '20s'"), "workers": query("RECEIVE FROM jobs LIMIT 3 WAIT '20s'"),
		"COPY": copied.String(), "slot": replicated.String(), "walle tail": walle("tail", "t"), "pg_dump": pgDump(t, c.DSN(2), "-t", "t", "--data-only"),
	} {
		if strings.Contains(got, "former") || strings.Count(got, "missing") != 2 || !strings.Contains(got, "present") {
			t.Errorf("%s shows %q", way, got)
		}
	}
}
