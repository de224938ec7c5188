package pgfront_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestDroppedPlans fails if plans are priced by their text, or if a client can tell that one was dropped.
func TestDroppedPlans(t *testing.T) {
	p := servePeople(t, 1, "anna")
	boss, columns := p.as("walle", 0), "c int"
	for i := range 500 {
		columns += fmt.Sprintf(", c%d int", i)
	}
	exec(t, boss, "CREATE STREAM wide ("+columns+")", "CREATE STREAM s (n int) WITH (writers = 'any')", "GRANT ALL ON wide, s TO anna")
	anna := p.as("anna", 0)
	exec(t, anna, "SET TimeZone = 'UTC'", "PREPARE noon AS SELECT extract(epoch FROM timestamptz '1970-01-01 12:00')::int::text",
		"PREPARE began AS SELECT (timestamptz 'now' < now())::text", "PREPARE put AS INSERT INTO s VALUES ($1) RETURNING n::text")
	for i := range 20 {
		exec(t, anna, fmt.Sprintf("PREPARE p%d AS TABLE wide", i))
	}
	const large = "SELECT (memory_bytes > 1100000)::text FROM walle.roles WHERE name = 'anna'"
	eventually(t, boss, "true", large)
	exec(t, boss, "ALTER ROLE anna SET query_memory = '1MB'")
	exec(t, anna, "PREPARE last AS SELECT 1", "SET TimeZone = 'Asia/Tokyo'")
	eventually(t, boss, "false", large)

	for sql, want := range map[string]string{"EXECUTE noon": "43200", "EXECUTE began": "true", "EXECUTE put(7)": "7",
		"SELECT parameter_types::text FROM pg_prepared_statements WHERE name = 'put'": "{integer}"} {
		results, err := anna.PgConn().Exec(t.Context(), sql).ReadAll()
		if err != nil || string(results[0].Rows[0][0]) != want {
			t.Errorf("%s does not return %s: %v", sql, want, err)
		}
	}
	exec(t, anna, "EXECUTE p0")
	exec(t, boss, "ALTER STREAM wide ADD COLUMN later int")
	if got := run(anna, "EXECUTE p1"); got != "0A000 cached plan must not change result type" {
		t.Errorf("after a change of the columns: %q", got)
	}
	exec(t, anna, "DEALLOCATE p1")
}

// TestQueryIsCountedOnce fails if each statement of a long Query is charged for the whole text, or none of them is.
func TestQueryIsCountedOnce(t *testing.T) {
	p := servePeople(t, 1, "anna")
	boss, anna := p.as("walle", 0), p.as("anna", 0)
	exec(t, boss, "ALTER ROLE anna SET query_memory = '32MB'", "GRANT CREATE ON SCHEMA public TO anna")
	const megabytes = "SELECT (memory_bytes / 1000000)::text FROM walle.roles WHERE name = 'anna'"
	padded := func(format string) string {
		query := "/*" + strings.Repeat(" ", 2_000_000) + "*/"
		for i := range 20 {
			query += fmt.Sprintf(format, i)
		}
		return query
	}
	exec(t, anna, padded("PREPARE p%d AS SELECT 1;"))
	eventually(t, boss, "2", megabytes)
	for i := range 19 {
		exec(t, anna, fmt.Sprint("DEALLOCATE p", i))
	}
	eventually(t, boss, "2", megabytes)
	exec(t, anna, "DEALLOCATE p19")
	eventually(t, boss, "0", megabytes)
	for _, format := range []string{"DECLARE c%d CURSOR FOR SELECT 1;", "CREATE TABLE t%d (n int);"} {
		exec(t, anna, "BEGIN", padded(format), "ROLLBACK")
		eventually(t, boss, "0", megabytes)
	}
}
