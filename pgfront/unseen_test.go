package pgfront_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/engine/enginetest"
)

// TestUnseen: a role without a right on a stream gets the same answers as if there was none of its name. So no error
// tells that it exists.
func TestUnseen(t *testing.T) {
	t.Parallel()
	p := servePeople(t, 1, "anna")
	boss, anna := p.as("walle", 0), p.as("anna", 0)
	exec(t, boss, "CREATE STREAM zebra", "CLAIM STREAM zebra", "INSERT INTO zebra VALUES ('x')")
	exec(t, anna, "SET statement_timeout = '1s'")
	texts := []string{
		"SELECT 's'::regclass", "SELECT to_regclass('s')", "SELECT pg_relation_size('s')", "SELECT has_table_privilege('s', 'SELECT')",
		"SELECT has_table_privilege('walle', 's', 'SELECT')", "SELECT currval('s')", "GRANT SELECT ON s TO anna", "REVOKE ALL ON s FROM walle", "ALTER STREAM s OWNER TO anna",
		"ALTER STREAM IF EXISTS s SET (lease = '1s')", "DROP STREAM IF EXISTS s", "ALTER STREAM s SET (lease = 'never')", "SELECT s FROM s", "SELECT nothing FROM s",
		"INSERT INTO s (nothing) VALUES (1)", "COPY s (nothing) TO STDOUT", "PREPARE p AS SELECT * FROM s", "CLAIM STREAM s NOWAIT", "CLAIM STREAM s FORCE", "CLAIM STREAM s WITH (lease = 'never')",
		"LOCK TABLE s", "COMMENT ON TABLE s IS 'x'", "DECLARE c CURSOR FOR SELECT * FROM s", "SELECT * FROM s_pkey", "SELECT 's_pkey'::regclass", "SELECT * FROM public.s", "TABLE walle.s",
	}
	for kind, list := range needs {
		for _, n := range list {
			if n.what != elsewhere && kind != "CreateStream" {
				texts = append(texts, n.text)
			}
		}
	}
	name := regexp.MustCompile(`\bs(_pkey)?\b`)
	ask := func(text, stream string) string {
		answer := run(anna, name.ReplaceAllString(text, stream+"$1"))
		exec(t, anna, "ROLLBACK", "DEALLOCATE ALL")
		return strings.ReplaceAll(answer, stream, "s")
	}
	for _, text := range texts {
		if there, missing := ask(text, "zebra"), ask(text, "quagga"); there != missing {
			t.Errorf("%s: %q, and without the stream %q", text, there, missing)
		}
	}
}

// TestUnseenInCatalogs: no relation of the system tells a name, a statement or an owner's stream to a role without
// rights, and pg_monitor sees them all.
func TestUnseenInCatalogs(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna", "monitor")
		boss, anna, monitor := p.as("walle", 0), p.as("anna", 0), p.as("monitor", 0)
		exec(t, boss, "GRANT pg_monitor TO monitor", "CREATE STREAM zebra", "CLAIM STREAM zebra", "INSERT INTO zebra VALUES ('x')")
		rows, err := anna.Query(t.Context(), `SELECT n.nspname || '.' || c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relkind IN ('r', 'v') AND n.nspname <> 'public' ORDER BY 1`)
		if err != nil {
			t.Fatal(err)
		}
		var relations []string
		for rows.Next() {
			relations = append(relations, fmt.Sprint(must(rows.Values())[0]))
		}
		if len(relations) < 150 {
			t.Fatalf("there are only %d relations: %v", len(relations), rows.Err())
		}
		seen := 0
		for _, rel := range relations {
			text := "SELECT * FROM " + rel
			shown, err := anna.PgConn().Exec(t.Context(), text).ReadAll()
			if err != nil {
				wantError(t, text, err, "42501")
				if strings.HasPrefix(rel, "walle.") {
					t.Errorf("%s is for some roles only", rel)
				}
				continue
			}
			for _, result := range shown {
				for _, row := range result.Rows {
					if line := fmt.Sprintf("%s", row); strings.Contains(line, "zebra") {
						t.Errorf("%s shows %s", rel, line)
					}
				}
			}
			if strings.HasPrefix(rel, "walle.") {
				for _, result := range must(monitor.PgConn().Exec(t.Context(), text).ReadAll()) {
					if strings.Contains(fmt.Sprintf("%s", result.Rows), "zebra") {
						seen++
					}
				}
			}
		}
		if seen != 10 { // definitions, streams, replicas, writers, claims, sessions, cluster_sessions, survival, and the two of statements
			t.Errorf("pg_monitor sees the stream in %d relations of schema walle", seen)
		}
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
