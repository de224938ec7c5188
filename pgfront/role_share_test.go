package pgfront_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// A role does not keep what the parser needs for a moment, so only the tree counts for its query_memory.
func TestParsingIsOutsideQuota(t *testing.T) {
	p := servePeople(t, 1, "anna")
	exec(t, p.as("walle", 0), "ALTER ROLE anna SET query_memory = '8MB'")
	exec(t, p.as("anna", 0), "SELECT 1 IN (1"+strings.Repeat(", 2", 12_000)+")")
}

// TestQueryMemory_Slow fails if a role can keep more than its query_memory in some way, if that hurts another role, or if
// it does not get the memory back.
func TestQueryMemory_Slow(t *testing.T) {
	longtest.Slow(t)
	p := servePeople(t, 1, "anna", "ben")
	boss, ben := p.as("walle", 0), p.as("ben", 0)
	exec(t, boss, "ALTER ROLE anna SET query_memory = '4MB'", "CREATE STREAM s", "GRANT INSERT ON s TO anna")
	const kept = "SELECT (memory_bytes > 100000)::text FROM walle.roles WHERE name = 'anna'"
	text := strings.Repeat("x", 50_000)
	for _, c := range []struct{ begin, keep, free string }{
		{"", "PREPARE p%d AS SELECT '" + text + "'", "DEALLOCATE ALL"},
		{"", "SET app.v%d = '" + text + "'", "RESET ALL"},
		{"", "DECLARE c%d CURSOR WITH HOLD FOR SELECT 1", "CLOSE ALL"},
		{"BEGIN", "DECLARE c%[1]d CURSOR FOR SELECT repeat('x', 1000000) FROM generate_series(1, 2); MOVE c%[1]d", "ROLLBACK"},
		{"BEGIN; SET app.v = '" + text + "'", "SAVEPOINT s%d", "ROLLBACK"},
		{"CLAIM STREAM s; BEGIN", "INSERT INTO s (data) VALUES ('%d" + text + "')", "ROLLBACK"},
		{"", "SELECT %d, length(string_agg(g::text, ',')) FROM generate_series(1, 1000000) g", "SELECT 1"},
		{"", "SELECT %d, '" + strings.Repeat(text, 20) + "'", "SELECT 1"},
	} {
		anna, got := p.as("anna", 0), ""
		exec(t, anna, c.begin)
		for i := 0; got == "" && i < 120; i++ {
			got = run(anna, fmt.Sprintf(c.keep, i))
		}
		if got != "53200 out of memory" {
			t.Errorf("%.40s: got %q", c.keep, got)
		}
		exec(t, ben, fmt.Sprintf("SELECT length(repeat('x', %d))", 5<<20))
		exec(t, anna, c.free)
		eventually(t, boss, "false", kept)
		anna.Close(t.Context())
	}

	// A cursor over deliveries keeps all those of a consumer.
	exec(t, boss, "CREATE STREAM jobs WITH (writers = 'any')", "GRANT SELECT ON jobs TO anna",
		"INSERT INTO jobs (data) SELECT 'x' FROM generate_series(1, 30000)", "CREATE CONSUMER crew ON jobs WITH (readers = 'any', timeout = '1h')")
	for _, want := range []string{"", "", "53200 out of memory"} {
		exec(t, boss, "RECEIVE FROM crew LIMIT 5500")
		anna := p.as("anna", 0)
		if got := run(anna, "BEGIN; DECLARE c CURSOR FOR SELECT * FROM walle.deliveries; MOVE c"); got != want {
			t.Errorf("walle.deliveries: got %q, want %q", got, want)
		}
		exec(t, anna, "ROLLBACK")
	}

	// The quota is for all sessions together, whatever role they set, and one that ends frees its part.
	exec(t, boss, "GRANT ben TO anna")
	first, second := p.as("anna", 0), p.as("anna", 0)
	const large = "DECLARE c CURSOR FOR SELECT repeat('x', 3000000) FROM generate_series(1, 2); MOVE c"
	exec(t, first, "BEGIN", large)
	if got := run(second, "SET ROLE ben; BEGIN; "+large); got != "53200 out of memory" {
		t.Errorf("a second session: got %q", got)
	}
	first.PgConn().Conn().Close()
	eventually(t, boss, "true", "SELECT (memory_bytes < 1000000)::text FROM walle.roles WHERE name = 'anna'")
	exec(t, second, "ROLLBACK", "BEGIN", large)
}
