package sql

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func parseOnly(t *testing.T, query string) Statement {
	t.Helper()
	statements, err := Parse(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return statements[0]
}

// No value may show in the normal form or change the fingerprint, and different statements must stay apart.
func TestNormalized(t *testing.T) {
	seen := make(map[uint64]string)
	for _, c := range []struct{ query, want, same string }{
		{"SELECT a - 1 /* secret */ FROM s WHERE b = -2", "SELECT a - $1 FROM s WHERE b = $2", "select A-7 from S where b=$1"},
		{`SELECT E'a\'', $q$b$q$, U&'c', x'1F', 1e3, $1`, "SELECT $2, $3, $4, $5, $6, $1", "SELECT 1, 2, true, null, -5, ''"},
		{"SELECT a IS NULL", "SELECT a IS NULL", "SELECT a is null -- secret"},
		{"SELECT a IS TRUE", "SELECT a IS TRUE", "SELECT a\nIS TRUE;"},
		{`SELECT "A"`, `SELECT "A"`, `select "A"`},
		{`SELECT "a"`, `SELECT "a"`, `select "a"`},
		{"SELECT a IN (1, -2, b)", "SELECT a IN ($1 /*, ... */, b)", "SELECT a IN (1, 2, 3, 4, b)"},
		{"INSERT INTO s VALUES (1, 'a')", "INSERT INTO s VALUES ($1, $2)", "INSERT INTO s VALUES (-1, NULL)"},
		{"INSERT INTO s VALUES (1), (2) RETURNING term", "INSERT INTO s VALUES ($1) /*, ... */ RETURNING term",
			"INSERT INTO s VALUES (1)" + strings.Repeat(", ('a')", 500) + " RETURNING term"},
		{"CLAIM STREAM s WITH (token = secret)", "CLAIM STREAM s WITH (token = $1)", "CLAIM STREAM s WITH (token = 'other')"},
		{"ALTER ROLE a PASSWORD 'secret'", "ALTER ROLE a PASSWORD $1", "ALTER ROLE a PASSWORD $$other$$"},
		{`SAVEPOINT "s1_x1"`, "SAVEPOINT $1", "SAVEPOINT b"},
		{"RELEASE SAVEPOINT a", "RELEASE SAVEPOINT $1", "RELEASE SAVEPOINT b"},
		{"RELEASE STREAM a", "RELEASE STREAM a", "release stream a"},
		{"ROLLBACK TO a", "ROLLBACK TO $1", "ROLLBACK TO b;"},
		{"DEALLOCATE a", "DEALLOCATE $1", "DEALLOCATE b"},
		{"DEALLOCATE ALL", "DEALLOCATE ALL", "deallocate all"},
		{"SET app.key TO secret", "SET app.key TO $1", `SET app.key TO "other"`},
		{"ALTER ROLE a SET app.key = secret", "ALTER ROLE a SET app.key = $1", "ALTER ROLE a SET app.key = 1"},
	} {
		stmt := parseOnly(t, c.query)
		if got := stmt.Normalized(); got != c.want {
			t.Errorf("%s: got %s", c.query, got)
		}
		if parseOnly(t, c.same).Fingerprint() != stmt.Fingerprint() {
			t.Errorf("%s and %s have different fingerprints", c.query, c.same)
		}
		if g, ok := MaybeGeneric(c.query); ok && g.AsWritten(parseOnly(t, g.Text)).Fingerprint() != stmt.Fingerprint() {
			t.Errorf("%s has another fingerprint with a kept plan", c.query)
		}
		if other, ok := seen[stmt.Fingerprint()]; ok {
			t.Errorf("%s and %s have the same fingerprint", c.query, other)
		}
		seen[stmt.Fingerprint()] = c.query
	}
	long := parseOnly(t, "SELECT "+strings.Repeat("ää, ", 1000)+"1").Normalized()
	if len(long) > maxNormalized+len("…") || !utf8.ValidString(long) {
		t.Errorf("a long statement: %q", long)
	}
}
