package backup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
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

// The hints of ABANDON ENTRIES and TRIM must keep the intact archived entries, and leave a stream that can be backed up.
func TestHintsKeepArchivedEntries_Slow(t *testing.T) {
	t.Parallel()
	n, archived := startArchiving(t)
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', local_retention = '1ms')")
	for _, k := range []string{"1", "2", "3"} {
		n.exec("INSERT INTO s VALUES (" + k + ")")
		n.awaitEvicted()
	}
	objects, _ := filepath.Glob(filepath.Join(archived, "*", "entries", "*", "*"))
	if err := os.Remove(objects[1]); err != nil {
		t.Fatal(err)
	}
	steps := n.hinted("ALTER STREAM s ABANDON ENTRIES 2 TO 2", `(--stream .*) NAME. Then run (.*)\.`)
	n.restore(append(strings.Fields(steps[0]), "earlier", archived)...)
	n.exec(steps[1], "ALTER STREAM s RESET (local_retention)", "INSERT INTO s VALUES (2), (5)")
	n.want("SELECT k FROM earlier", "1")
	n.backup(t.TempDir())

	steps = n.hinted("TRIM STREAM s TO 5", `(--stream .*) NAME`)
	n.exec("ALTER STREAM s SET (local_retention = '1ms')")
	n.awaitEvicted()
	n.restore(append(strings.Fields(steps[0]), "trimmed", archived)...)
	n.want("SELECT k FROM trimmed", "3")
}
