package console

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

// TestLocalSettings_Slow fails if a run loses a local setting at a statement that cannot be rolled back, or then marks a
// committed change as rolled back.
func TestLocalSettings_Slow(t *testing.T) {
	longtest.Slow(t)
	url := clienttest.Start(t).URL()
	const local, insert = "SET LOCAL walle_client.service = 'x';", "INSERT INTO t VALUES (1);"
	for _, run := range []struct{ sql, tags, failure string }{
		{"CREATE STREAM s WITH (service = 'x'); CREATE TABLE t (n int)", "CREATE STREAM,CREATE TABLE", ""},
		{"SELECT set_config('walle_client.service', 'x', true); TRIM STREAM s TO 1", "SELECT 1,TRIM STREAM", ""},
		{local + "CLAIM STREAM s; INSERT INTO s (data) VALUES ('a'); TRIM STREAM s TO 1", "SET,CLAIM STREAM 1,INSERT 0 1,TRIM STREAM", ""},
		{local + "COMMIT; TRIM STREAM s TO 1", "SET,COMMIT", "only service"},
		{local + insert + "TRIM STREAM s TO 1;" + insert + "ROLLBACK", "SET,INSERT 0 1,TRIM STREAM,INSERT 0 1 was rolled back,ROLLBACK", ""},
		{local + insert + "TRIM STREAM s TO 1; SELECT 1 / 0", "SET,INSERT 0 1,TRIM STREAM", "division"},
		{local + insert + "CLAIM STREAM nowhere", "SET,INSERT 0 1 may have been rolled back", "nowhere"},
	} {
		conn, err := pgx.Connect(t.Context(), url)
		must(t, err)
		var r results
		err = r.script(t.Context(), &session{conn: conn}, run.sql)
		must(t, conn.Close(t.Context()))
		var tags []string
		for _, each := range r.List {
			if each.Tag != "" {
				tags = append(tags, strings.TrimSpace(each.Tag+" "+each.Undone))
			}
		}
		failsRightly := (err == nil) == (run.failure == "") && (err == nil || strings.Contains(strings.ToLower(err.Error()), run.failure))
		if got := strings.Join(tags, ","); got != run.tags || !failsRightly {
			t.Errorf("%s\ngives %s, %v\nwant  %s, %s", run.sql, got, err, run.tags, run.failure)
		}
	}
}
