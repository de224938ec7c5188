package sqltests_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// copyColumns copies an input into s, and returns the rows as CSV, or the error. It leaves nothing behind.
func copyColumns(t *testing.T, conn *pgx.Conn, arguments, input string) string {
	mustExec(t, conn, "BEGIN")
	defer mustExec(t, conn, "ROLLBACK")
	_, err := conn.PgConn().CopyFrom(t.Context(), &inPieces{strings.NewReader(input), 7}, "COPY s "+arguments)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		return strings.TrimSpace(fmt.Sprintf("%s %s. %s", refused.Code, refused.Where, refused.Hint))
	} else if err != nil {
		t.Fatal(err)
	}
	out := copyOut(t, conn, "COPY (SELECT name, n, price, at, doc FROM s) TO STDOUT (FORMAT csv)")
	rows, _, _ := strings.Cut(out, "COPY")
	return rows
}

// TestCopyColumns_Slow fails where COPY treats a stream with columns otherwise than PostgreSQL treats a table.
func TestCopyColumns_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	conn := connect(t, cluster(t, 1).DSN(1))
	mustExec(t, conn, `CREATE STREAM s (name varchar(4) NOT NULL, n int DEFAULT 7, price numeric(5,2), at timestamptz,
		doc jsonb)`, "CLAIM STREAM s", "SET TimeZone = 'Europe/Berlin'")
	const csv = "FROM STDIN (FORMAT csv"
	for _, c := range []struct{ arguments, input, want string }{
		{"FROM STDIN", "a\t1\t2.345\t2024-07-01 12:00:00\t{\"b\":1,\"a\":2}\nb\t\\N\t\\N\t\\N\t\\N\n",
			"a,1,2.35,2024-07-01 12:00:00+02,\"{\"\"a\"\": 2, \"\"b\"\": 1}\"\nb,,,,\n"},
		{"(price, name) " + csv + ", HEADER MATCH)", "price,name\n1,\"\"\n", "\"\",7,1.00,,\n"},
		{"(name, n) " + csv + ", NULL 'NA')", "a,NA\n\"NA\",2\n", "a,,,,\nNA,2,,,\n"},
		{"(name, n) " + csv + ", FORCE_NOT_NULL (name), FORCE_NULL (n))", ",\"\"\n", "\"\",,,,\n"},
		{"(name, entry_id) " + csv + ")", "a,1\nb,2\n", "a,7,,,\nb,7,,,\n"},
		{"(name) FROM STDIN (FORMAT lines)", "\\N,\"\n", "\"\\N,\"\"\",7,,,\n"},
		{"(n, name) FROM STDIN (FORMAT binary)", binaryHeader + "\x00\x02\xff\xff\xff\xff\x00\x00\x00\x01a", "a,,,,\n"},

		{"(name, n) " + csv + ")", "a,1\nb,x\n", `22P02 COPY s, line 2, column n: "x".`},
		{"(name) " + csv + ")", "abcde\n", `22001 COPY s, line 1, column name: "abcde".`},
		{"(name, price) " + csv + ")", "a,1000\n", `22003 COPY s, line 1, column price: "1000".`},
		{"(name, doc) " + csv + ")", "a,{\n", `22P02 COPY s, line 1, column doc: "{".`},
		{"(name, n) " + csv + ")", "a\n", `22P04 COPY s, line 1: "a".`},
		{"(name, n) " + csv + ")", "a,1,2\n", `22P04 COPY s, line 1: "a,1,2".`},
		{"(n) " + csv + ")", "1\n", `23502 COPY s, line 1: "1".`},
		{"(name, n) " + csv + ", HEADER MATCH)", "n,name\n", `22P04 COPY s, line 1: "n,name".`},
		{"(name, entry_id) " + csv + ")", "a,2\n", `22023 COPY s, line 1: "a,2".`},
		{"(name, n) " + csv + ")", "name,N\n", `22P02 COPY s, line 1, column n: "N". If this line names the columns`},
		{"(name, n) " + csv + ")", "a;1\n", `22P04 COPY s, line 1: "a;1". If semicolons separate the columns`},
		{"(name) FROM STDIN (FORMAT lines)", "\xff\n", "22021 COPY s, line 1, column name."},
		{"(name) FROM STDIN (FORMAT binary)", binaryHeader + "\x00\x01\x00\x00\x00\x01\xff",
			"22021 COPY s, line 1, column name."},
		{"FROM STDIN (FORMAT lines)", "", "0A000"},
		{"(name, data) FROM STDIN", "", "42703"},
		{"(name) " + csv + ", FORCE_NULL (n))", "", "42P10"},
	} {
		got := copyColumns(t, conn, c.arguments, c.input)
		if got != c.want && (strings.HasSuffix(c.want, "\n") || !strings.HasPrefix(got, c.want)) {
			t.Errorf("%s of %q: %q, want %q", c.arguments, c.input, got, c.want)
		}
	}
	testCopyRoundTrip(t, conn)
}

// What COPY writes without a list of columns, it must read back without one.
func testCopyRoundTrip(t *testing.T, conn *pgx.Conn) {
	for i, c := range []struct{ columns, values, format string }{
		{"a text, b bytea, c numeric[], d interval", `E'x\t"\\', '\x00ff', '{1.50,NULL}', '1 day'`, "text"},
		{"a text, b text, c float8, d uuid", "'', NULL, 'NaN', gen_random_uuid()", "csv"},
		{"a jsonb, b date, c numeric, d char(3)", `'{"é": [1e2]}', 'infinity', 1e30, 'a'`, "binary"},
		{"a jsonb", `'{"path": "C:\\temp"}'`, "lines"},
		{"a bytea", `'\x5c00ff'`, "lines"},
	} {
		s := fmt.Sprint("trip", i)
		mustExec(t, conn, "CREATE STREAM "+s+" ("+c.columns+")", "CLAIM STREAM "+s,
			"INSERT INTO "+s+" VALUES ("+c.values+")")
		var file strings.Builder
		_, err := conn.PgConn().CopyTo(t.Context(), &file, "COPY "+s+" TO STDOUT (FORMAT "+c.format+")")
		if err == nil {
			_, err = conn.PgConn().CopyFrom(t.Context(), strings.NewReader(file.String()),
				"COPY "+s+" FROM STDIN (FORMAT "+c.format+")")
		}
		if err != nil {
			t.Fatalf("%s as %s: %v", c.columns, c.format, err)
		}
		stored := "SELECT count(*) || ' ' || count(DISTINCT data) " +
			"FROM walle.backup('" + s + "', 1, 2) WHERE entry_id > 0"
		if got := one(t, conn, stored); got != "2 1" {
			t.Errorf("%s as %s: entries, and different ones: %s", c.columns, c.format, got)
		}
	}
}
