package sqltests_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// Each program in testdata/migrations/later takes a URL and a count. It applies as many of its ten migrations, unless
// the database has them, and inserts a row after each. Then it prints the schema as its ORM reads it back, or fails if the
// ORM wants to change that.
var laterMigrations = map[string]func(*testing.T) []string{
	"Rails": func(t *testing.T) []string {
		installed.Series(t, "6.1", "ruby", "-r", "active_record", "-r", "pg", "-e", "puts ActiveRecord.version")
		return []string{"ruby", "testdata/migrations/later/rails.rb"}
	},
	"Django": func(t *testing.T) []string {
		return []string{python(t, "psycopg2", "django"), "testdata/migrations/later/django_app.py"}
	},
	"Sequelize": func(t *testing.T) []string { return append(node(t), "testdata/migrations/later/sequelize.js") },
	"Drizzle":   func(t *testing.T) []string { return append(node(t), "testdata/migrations/later/drizzle.js") },
}

// TestLaterMigrations_Slow fails if the ordinary migrations of an ORM leave other tables than in PostgreSQL, or if the ORM
// finds something to do when it runs again.
func TestLaterMigrations_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c, reference := cluster(t, 3), oracle(t)
	ours, theirs := connect(t, c.DSN(3)), connect(t, reference.DSN())
	for name, program := range laterMigrations {
		t.Run(name, func(t *testing.T) {
			command, applied := program(t), 0
			defer dropTables(t, ours, theirs)
			for i, count := range []int{3, 7, 10, 10} {
				run := func(dsn string) string {
					out, err := runProgram(t, append(command, dsn, fmt.Sprint(count)))
					if err != nil {
						t.Fatalf("%d migrations on %s: %v\n%s", count, dsn, err, out)
					}
					return out
				}
				want, got := run(reference.DSN()), run(c.DSN(1+i%3))
				if got != want || strings.Count(got, "applied migration ") != count-applied {
					t.Errorf("from %d to %d migrations\nWALLE:\n%s\nPostgreSQL:\n%s", applied, count, got, want)
				}
				wantSameTables(t, ours, theirs, "id", "number") // a counter has a gap where its sequencer has moved
				applied = count
			}
		})
	}
}
