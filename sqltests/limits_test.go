package sqltests_test

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// beyond does what is just beyond a limit of docs/sql/limits.md, and returns the error. conn has
// claimed stream s.
var beyond = map[string]func(t *testing.T, c *sqltests.Cluster, conn *pgx.Conn) error{
	"an entry": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		return refusalOf(t, conn, "INSERT INTO s (data) VALUES ($1)", make([]byte, 16<<20+1))
	},
	"the entries of one append": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		return refusalOf(t, conn, "INSERT INTO s (data) SELECT 'x' FROM generate_series(1, 65537)")
	},
	"the output behind an `INSERT` whose result [waits for a shared stream](shared.md#transactions)": simply(func() string {
		return "CREATE STREAM held WITH (writers = 'any'); INSERT INTO held VALUES ('') RETURNING entry_id; " +
			"SELECT repeat('x', 33 << 20)"
	}),
	"a row of `COPY … FROM`": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(strings.Repeat("x", 64<<20+1)), "COPY s (data) FROM STDIN")
		return err
	},
	"a query":                              simply(func() string { return "SELECT '" + strings.Repeat("x", 16<<20) + "'" }),
	"tokens of a query":                    simply(func() string { return "SELECT 1 IN (" + strings.Repeat("1,", 500_000) + "1)" }),
	"tokens of a statement, without lists": simply(func() string { return "SELECT 1" + strings.Repeat("+1", 5_000) }),
	"nested brackets":                      simply(func() string { return "SELECT " + strings.Repeat("(", 501) + "1" + strings.Repeat(")", 501) }),
	"a plan, with all that its names and `*` stand for": simply(func() string {
		wide := "WITH w AS (SELECT 1" + strings.Repeat(", 1", 1599) + ") "
		return wide + "SELECT ARRAY[ROW(w.*)" + strings.Repeat(", ROW(w.*)", 3000) + "] FROM w"
	}),
	"operators and calls within each other in a `CHECK` or `DEFAULT`": simply(func() string {
		return "CREATE STREAM checked (n int CHECK (n" + strings.Repeat(" + n", 900) + " > 0))"
	}),
	"the number of a parameter": simply(func() string { return "SELECT $65536" }),
	"a message": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		return refusalOf(t, conn, "SELECT length($1::bytea)", make([]byte, 64<<20))
	},
	"a name":                     simply(func() string { return "CREATE STREAM " + strings.Repeat("x", 64) }),
	"the columns of a result":    simply(func() string { return "SELECT 1" + strings.Repeat(", 1", 1664) }),
	"a text":                     simply(func() string { return "SELECT repeat('x', 67108865)" }),
	"a row":                      simply(func() string { return "SELECT repeat('x', 60000000), repeat('x', 60000000)" }),
	"the values of a JSON text":  simply(func() string { return "SELECT ('[1' || repeat(',1', 2097152) || ']')::jsonb" }),
	"the depth of a JSON text":   simply(func() string { return "SELECT (repeat('[', 6002) || repeat(']', 6002))::json" }),
	"the dimensions of an array": simply(func() string { return "SELECT '{{{{{{{1}}}}}}}'::int[]" }),
	"the elements of an array":   simply(func() string { return "SELECT array_fill(1, ARRAY[134217728])" }),
	"a value whose numbers have large exponents, written out": simply(func() string {
		return "SELECT ('[1' || repeat(',1e131000', 5000) || ']')::jsonb"
	}),
	"the tokens of a `jsonpath`": simply(func() string { return "SELECT ('$' || repeat('.a', 500000))::jsonpath" }),
	"the steps and operators in a row of a `jsonpath`": simply(func() string {
		return "SELECT ('$' || repeat('.a', 2000))::jsonpath"
	}),
	"the `former_names` of a consumer": simply(func() string {
		return "CREATE CONSUMER c ON s WITH (former_names = 'a" + strings.Repeat(",a", 10_000) + "')"
	}),
	"the indexes of a stream":   simply(func() string { return "CREATE STREAM indexed" + strings.Repeat("; CREATE INDEX ON indexed (data)", 17) }),
	"an expression of an index": simply(func() string { return "CREATE INDEX ON s ((term" + strings.Repeat(" + term", 50) + "))" }),
	"grouping sets": simply(func() string {
		return "SELECT 1 FROM s GROUP BY CUBE (entry_id" + strings.Repeat(", entry_id", 12) + ")"
	}),
	"the declared columns of a stream, with dropped ones": simply(func() string {
		var columns strings.Builder
		for i := range 1600 {
			fmt.Fprintf(&columns, ", c%d int", i)
		}
		return "CREATE STREAM wide (first int" + columns.String() + ")"
	}),
	"their present and former defaults, as values and as text": simply(func() string {
		return "CREATE STREAM defaults (a text DEFAULT '" + strings.Repeat("x", 1<<20+1) + "')"
	}),
	"`ALTER COLUMN` actions in a stream's life": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		mustExec(t, conn, "CREATE STREAM altered (n int)")
		actions := strings.Repeat(", ALTER n SET DEFAULT 1, ALTER n SET DEFAULT 2", 250)[1:]
		for range 20 {
			mustExec(t, conn, "ALTER STREAM altered"+actions)
		}
		return refusalOf(t, conn, "ALTER STREAM altered ALTER n SET DEFAULT 1")
	},
	"the tables and rights that one transaction changes": simply(func() string {
		var script strings.Builder
		for i := range 33 {
			fmt.Fprintf(&script, "CREATE TABLE large%d (n int); COMMENT ON TABLE large%[1]d IS '%s';", i, strings.Repeat("x", 255<<10))
		}
		return script.String()
	}),
	"the comments on a stream, its columns and its unique indexes; likewise those on its other indexes": simply(func() string {
		return "CREATE TABLE noted (n int); COMMENT ON TABLE noted IS '" + strings.Repeat("x", 256<<10+1) + "'"
	}),
	"the unique keys in a table's life, with dropped ones and cancelled validations. A key that is added to an existing table counts twice": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		const add = "ALTER TABLE rekeyed ADD CONSTRAINT k UNIQUE (n)"
		mustExec(t, conn, "CREATE TABLE rekeyed (n int)")
		for range 500 {
			mustExec(t, conn, add, "ALTER TABLE rekeyed DROP CONSTRAINT k")
		}
		return refusalOf(t, conn, add)
	},
	"its checks, counted likewise": simply(func() string {
		return "CREATE TABLE picky (v text CHECK (v <> '" + strings.Repeat("x", 256<<10) + "'))"
	}),
	"the value of a key": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		mustExec(t, conn, "CREATE STREAM keyed (k text) WITH (key = 'k')", "CLAIM STREAM keyed")
		return refusalOf(t, conn, "INSERT INTO keyed (k) VALUES (repeat('x', 2705))")
	},
	"the memory of a query": func(t *testing.T, _ *sqltests.Cluster, _ *pgx.Conn) error {
		c := cluster(t, 1)
		if err := errors.Join(c.Act(t.Context(), 1, "kill"), c.Act(t.Context(), 1, "start", "--query-memory", "256MiB")); err != nil {
			t.Fatal(err)
		}
		conn := connect(t, c.DSN(1))
		return refusalOf(t, conn, "SELECT count(*) FROM (SELECT array_agg(repeat('x', 1000000)) FROM generate_series(1, 400)) a")
	},
	"temporary replication slots of a session": simply(func() string {
		return "SELECT pg_create_logical_replication_slot('s' || n, 'pgoutput', true) FROM generate_series(1, 17) n"
	}),
	"channels of a session": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) (err error) {
		var create, listen strings.Builder
		for i := range 1001 {
			fmt.Fprintf(&create, "CREATE STREAM c%d;", i)
			fmt.Fprintf(&listen, "LISTEN c%d;", i)
		}
		mustExec(t, conn, create.String())
		defer mustExec(t, conn, "UNLISTEN *")
		return refusalOf(t, conn, listen.String())
	},
	"the `writer` of a claim": simply(func() string { return "CLAIM STREAM s WITH (writer = '" + strings.Repeat("x", 4097) + "')" }),
	"a lease":                 simply(func() string { return "CLAIM STREAM s WITH (lease = '61min')" }),
	"the settings of a role":  simply(func() string { return "ALTER ROLE walle SET a.b = '" + strings.Repeat("x", 64<<10) + "'" }),
	"a password's SCRAM verifier": simply(func() string {
		key := strings.Repeat("A", 43) + "="
		return "ALTER ROLE walle PASSWORD 'SCRAM-SHA-256$4096:" + strings.Repeat("A", 1024) + "$" + key + ":" + key + "'"
	}),
	"the streams of a role": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		mustExec(t, conn, "ALTER ROLE walle SET max_streams = 1")
		defer mustExec(t, conn, "ALTER ROLE walle RESET max_streams")
		return refusalOf(t, conn, "CREATE STREAM another")
	},
	"their size": func(t *testing.T, c *sqltests.Cluster, _ *pgx.Conn) (err error) {
		conn := connect(t, c.DSN(1))
		mustExec(t, conn, "CREATE ROLE tenant", "ALTER ROLE tenant SET max_stored_bytes = '50kB'", "CREATE STREAM stored",
			"CLAIM STREAM stored", "INSERT INTO stored SELECT sha512(n::text::bytea) FROM generate_series(1, 5000) n",
			"ALTER STREAM stored OWNER TO tenant")
		for tries := 0; err == nil && tries < 600; tries++ { // the quota lags by some seconds
			err = refusalOf(t, conn, "SELECT pg_sleep(0.1); INSERT INTO stored VALUES ('x')")
		}
		return err
	},
	"an entry id or term in `walle restore`": func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error {
		const header, null, end = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00", "\xff\xff\xff\xff", "\xff\xff"
		huge := "\x00\x00\x00\x08\x7f" + strings.Repeat("\xff", 7)
		row := "\x00\x07" + huge + huge + huge + "\x00\x00\x00\x01\x01" + huge + null + huge
		_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(header+row+end), "COPY walle.restore FROM STDIN (FORMAT binary, stream 'r')")
		return err
	},
	"connections": func(t *testing.T, c *sqltests.Cluster, _ *pgx.Conn) error {
		for range 2000 {
			conn, err := net.Dial("tcp", c.Addr(1))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
		}
		_, err := pgx.Connect(t.Context(), c.DSN(1))
		return err
	},
}

func simply(sql func() string) func(*testing.T, *sqltests.Cluster, *pgx.Conn) error {
	return func(t *testing.T, _ *sqltests.Cluster, conn *pgx.Conn) error { return refusalOf(t, conn, sql()) }
}

// refusalOf runs a statement, or with no arguments a query of several.
func refusalOf(t *testing.T, conn *pgx.Conn, sql string, args ...any) error {
	if len(args) == 0 {
		_, err := conn.PgConn().Exec(t.Context(), sql).ReadAll()
		return err
	}
	_, err := conn.Exec(t.Context(), sql, args...)
	return err
}

// documentedLimits returns the rows of the table in docs/sql/limits.md: the whole line, the subject, the limit and the SQLSTATE.
func documentedLimits(t *testing.T) [][]string {
	text, err := os.ReadFile("../docs/sql/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile("(?m)^\\| ([^|]+) \\| ([^|]+) \\| `(\\w{5})` \\|$").FindAllStringSubmatch(string(text), -1)
}

// TestEachLimitHasACase fails if the manual and TestLimits_Slow list different limits.
func TestEachLimitHasACase(t *testing.T) {
	undocumented := maps.Clone(beyond)
	for _, row := range documentedLimits(t) {
		if beyond[row[1]] == nil {
			t.Errorf("the limit on %s is not tested", row[1])
		}
		delete(undocumented, row[1])
	}
	for what := range undocumented {
		t.Errorf("the limit on %s is not in the manual", what)
	}
}

// TestLimits_Slow goes through the table of limits in docs/sql/limits.md. It fails where one is not refused,
// has another SQLSTATE, is not named by the error, or ends the session.
func TestLimits_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	conn := connect(t, c.DSN(1))
	mustExec(t, conn, "CREATE STREAM s", "CLAIM STREAM s")
	for _, row := range documentedLimits(t) {
		what, most, code := row[1], row[2], row[3]
		t.Run(what, func(t *testing.T) {
			if beyond[what] == nil {
				t.Fatal("is not tested")
			}
			err := beyond[what](t, c, conn)
			wantCode(t, what, err, code)
			if told, ok := err.(*pgconn.PgError); ok {
				t.Logf("%s: %s %s", most, told.Message, told.Detail)
			}
			mustExec(t, conn, "INSERT INTO s (data) VALUES ('after')")
		})
	}
}

// TestInputThatGrows_Slow fails if values that each fit can together take more memory than the node has.
func TestInputThatGrows_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	if err := errors.Join(c.Act(t.Context(), 1, "kill"), c.Act(t.Context(), 1, "start", "--query-memory", "64MiB")); err != nil {
		t.Fatal(err)
	}
	conn := connect(t, c.DSN(1))
	mustExec(t, conn, "CREATE STREAM s (a jsonb, b jsonb)", "CLAIM STREAM s")
	document := "[1" + strings.Repeat(",1e-16000", 3000) + "]" // 48 MB when it is written out

	_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(document+"\t"+document+"\n"), "COPY s FROM STDIN")
	wantCode(t, "a row of COPY", err, "53200")
	both := [][]byte{[]byte(document), []byte(document)}
	err = conn.PgConn().ExecParams(t.Context(), "SELECT $1::jsonb ? 'a' OR $2::jsonb ? 'a'", both, nil, nil, nil).Read().Err
	wantCode(t, "parameters", err, "53200")
	// The third default is not looked at.
	err = refusalOf(t, conn, "CREATE STREAM d (a char(400000) DEFAULT '', b char(400000) DEFAULT '', c int DEFAULT 1/0)")
	wantCode(t, "defaults", err, "54000")
}
