package backup

import (
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// hinted runs a statement, and returns the groups of a pattern in the hints of its notices.
func (n *node) hinted(statement, pattern string) (groups []string) {
	n.t.Helper()
	config, hints := n.conn.Config(), ""
	config.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) { hints += notice.Hint + "\n" }
	conn, err := pgx.ConnectConfig(n.t.Context(), config)
	if err != nil {
		n.t.Fatal(err)
	}
	defer conn.Close(n.t.Context())
	_, err = conn.Exec(n.t.Context(), statement)
	if groups = regexp.MustCompile(pattern).FindStringSubmatch(hints); groups == nil || err != nil {
		n.t.Fatalf("%s has the hints %q: %v", statement, hints, err)
	}
	return groups[1:]
}

// The hint of a TRIM beyond the archive must bring the archived entries back.
func TestHintsKeepArchivedEntries_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, archived := startArchiving(t)
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', expiring_keys, local_retention = '1ms')")
	for _, k := range []string{"1", "2", "3"} {
		n.exec("INSERT INTO s VALUES (" + k + ")")
		n.awaitEvicted()
	}
	n.exec("TRIM STREAM s TO 3", "ALTER STREAM s RESET (local_retention)", "INSERT INTO s VALUES (2), (5)")
	steps := n.hinted("TRIM STREAM s TO 5", `(--stream .*) NAME`)
	n.exec("ALTER STREAM s SET (local_retention = '1ms')")
	n.awaitEvicted()
	n.restore(append(strings.Fields(steps[0]), "trimmed", archived)...)
	n.want("SELECT k FROM trimmed", "3")
}
