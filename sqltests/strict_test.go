package sqltests_test

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestStrictCopy_Slow fails if a COPY of a strict session leaves rows behind that its repetition would double.
func TestStrictCopy_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	conn := connect(t, cluster(t, 1).DSN(1))
	mustExec(t, conn, "CREATE STREAM s (k int, note text) WITH (writers = 'any', key = 'k')", "SET strict = on")
	load := func(target, input string) error {
		_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(input), "COPY "+target+" FROM STDIN (FORMAT csv)")
		return err
	}
	many := strings.Repeat("1,a\n", 10_000)
	wantCode(t, "a bad last row", load("s", many+"x,a\n"), "22P02")
	wantCode(t, "more than a group", load("s", strings.Repeat("1,"+strings.Repeat("a", 1<<20)+"\n", 17)), "WA003")
	if err := load("s", many); err != nil {
		t.Fatal(err)
	}
	waitFor(t, conn, "10000", "SELECT count(*)::text FROM s")

	mustExec(t, conn, "SET strict = off")
	wantCode(t, "a bad last row without strict", load("s", many+"x,a\n"), "22P02")
	waitFor(t, conn, "1", "SELECT count(*)::text FROM walle.health WHERE reason LIKE '%partial_copy%'")
}
