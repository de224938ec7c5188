package sqltests_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/tools/longtest"
)

func awaitIndexes(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	waitFor(t, conn, "true", "SELECT bool_and(state = 'ready' AND pending_entries <= 32)::text FROM walle.indexes")
}

// explained adds up the numbers that follow a label in the result of EXPLAIN ANALYZE.
func explained(t testing.TB, conn *pgx.Conn, label, sql string) (sum int) {
	t.Helper()
	rows, _ := conn.Query(t.Context(), "EXPLAIN (ANALYZE, FORMAT JSON) "+sql)
	plan, err := pgx.CollectOneRow(rows, pgx.RowTo[string])
	found := regexp.MustCompile(`"`+label+`": (\d+)`).FindAllStringSubmatch(plan, -1)
	if err != nil || found == nil {
		t.Fatalf("%s has no %s: %v\n%s", sql, label, err, plan)
	}
	for _, match := range found {
		n, _ := strconv.Atoi(match[1])
		sum += n
	}
	return sum
}

// TestPreparedExplainAnalyze fails if a statement that a driver has prepared measures another plan when it runs again.
func TestPreparedExplainAnalyze(t *testing.T) {
	t.Parallel()
	conn := connect(t, cluster(t, 1).DSN(1))
	mustExec(t, conn, "CREATE STREAM e (n int) WITH (writers = 'any')", "INSERT INTO e SELECT generate_series(1, 2000)",
		"CREATE INDEX ON e (n)")
	awaitIndexes(t, conn)
	client := conn.PgConn().Frontend()
	for _, m := range []pgproto3.FrontendMessage{
		&pgproto3.Parse{Query: "EXPLAIN ANALYZE SELECT n FROM e WHERE n = 7"},
		&pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.Bind{}, &pgproto3.Execute{},
		&pgproto3.Bind{DestinationPortal: "a"}, &pgproto3.Bind{DestinationPortal: "b"},
		&pgproto3.Execute{Portal: "a"}, &pgproto3.Execute{Portal: "b"}, &pgproto3.Sync{},
	} {
		client.Send(m)
	}
	err := client.Flush()
	var reads []string
	for ready := false; !ready && err == nil; {
		var m pgproto3.BackendMessage
		m, err = client.Receive()
		_, ready = m.(*pgproto3.ReadyForQuery)
		if row, ok := m.(*pgproto3.DataRow); ok {
			if _, count, ok := strings.Cut(string(row.Values[0]), "Entries Read: "); ok {
				reads = append(reads, count)
			}
		}
	}
	if want := []string{"1", "1", "1", "1"}; err != nil || !slices.Equal(reads, want) {
		t.Errorf("the runs read %v entries, want %v: %v", reads, want, err)
	}
}

// indexedQueries have the most entries that each may read of 20,000. A summary covers 256.
var indexedQueries = map[string]int{
	"SELECT n FROM e WHERE id = 'r77'":                                                       1,
	"SELECT n FROM e WHERE id IN ('r1', 'r19999', 'none')":                                   2,
	"SELECT n FROM e WHERE doc ->> 'user' = 'u5'":                                            20,
	"SELECT n FROM e WHERE k = 7 AND id = 'r7'":                                              1,
	"SELECT n FROM e WHERE k = 1 OR entry_id > 19990":                                        50,
	"SELECT n FROM e WHERE id = 'r5' OR doc ->> 'user' = 'u6' OR k = 9":                      61,
	"SELECT n FROM e WHERE k < 3 AND n = 1001":                                               1,
	"SELECT n FROM e WHERE n = 1007":                                                         20_000,
	"SELECT count(*) FROM e WHERE at >= '1970-01-01 02:00Z' AND at < '1970-01-01 03:00Z'":    3600 + 512,
	"SELECT count(*) FROM e WHERE date_trunc('hour', at) = '1970-01-01 02:00Z'":              3600 + 512,
	"SELECT n FROM e WHERE at IS NULL":                                                       256,
	"SELECT n FROM e ORDER BY at DESC LIMIT 20":                                              768,
	"SELECT n FROM e WHERE n % 2 = 0 ORDER BY at LIMIT 20 OFFSET 5":                          512,
	"SELECT max(at) FROM e":                                                                  512,
	"SELECT n FROM e WHERE at IS NOT NULL ORDER BY at DESC LIMIT 2 OFFSET 300":               2048,
	"SELECT n, g FROM e JOIN generate_series(0, 499) g ON g = n % 500 ORDER BY at LIMIT 3":   1024,
	"SELECT n, lead(n, 9) OVER (ORDER BY at) FROM e ORDER BY at LIMIT 2":                     1024,
	"SELECT n FROM e WHERE id IN (SELECT 'r' || g FROM generate_series(1, 9) g)":             9,
	"SELECT n FROM generate_series(1, 9) g JOIN e ON id = 'r' || g":                          9,
	"SELECT b.n FROM e a JOIN e b ON b.doc ->> 'user' = a.doc ->> 'user' WHERE a.id = 'r3'":  21,
	"SELECT b.n FROM e a JOIN e b ON b.at BETWEEN a.at AND a.at + '5 s' WHERE a.id = 'r900'": 513,
	"SELECT (SELECT n FROM e WHERE id = 'r' || g) FROM generate_series(1, 150) g":            150,
	"SELECT min(at), max(at) FROM e":                                                         1024,
	"SELECT n FROM e WHERE at IS NOT NULL ORDER BY at DESC LIMIT 1":                          512,
	"SELECT n FROM e WHERE nullif(n / 19990, 0) IS NOT NULL":                                 256,
	"SELECT n FROM e WHERE (n + 100000)::text LIKE '1012_4%'":                                512,
	"SELECT n FROM e WHERE n * sign(n % 100 - 0.5) BETWEEN 990 AND 1010":                     256,
	"SELECT b.n FROM e b JOIN e a USING (k, id) WHERE a.doc ->> 'user' = 'u5' AND b.n > 0":   40,
	"SELECT n FROM wide JOIN e USING (k) WHERE n + 0 = 7":                                    20_001,
	"WITH v AS (SELECT n, doc ->> 'user' AS who FROM e) SELECT n FROM v WHERE who = 'u5'":    20,
}

// TestIndexes_Slow fails if a query reads more than its indexes leave, or has another result than a scan, on a member or
// on a node without a replica. The same must hold for a stream that was altered, backed up and restored.
func TestIndexes_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 2)
	member, scanning := connect(t, c.DSN(1)), connect(t, c.DSN(1))
	mustExec(t, scanning, "SET enable_indexscan = off")
	mustExec(t, member, "CREATE STREAM e (k int, gone int, n int, id varchar(9), at timestamptz, doc jsonb) WITH (key = 'k', members = 'n1')",
		"CLAIM STREAM e", "CREATE INDEX ON e USING hash (id)", "CREATE INDEX ON e USING brin (at)",
		`INSERT INTO e SELECT g % 500, 0, g, 'r' || g, to_timestamp(nullif(g, 5000)), jsonb_build_object('user', 'u' || g % 1000)
			FROM generate_series(1, 20000) g`,
		"CREATE INDEX ON e ((doc ->> 'user'))", "CREATE INDEX ON e (n) WHERE k < 3", "CREATE INDEX ON e (gone)",
		"CREATE INDEX ON e (nullif(n / 19990, 0), ((n + 100000)::text), (n * sign(n % 100 - 0.5)))")
	mustExec(t, member, "CREATE STREAM wide (k int, body text) WITH (key = 'k', members = 'n1')", "CLAIM STREAM wide",
		"INSERT INTO wide SELECT g, repeat('.', 30000) FROM generate_series(1, 200) g")
	check := func(conn *pgx.Conn) {
		t.Helper()
		awaitIndexes(t, conn)
		pending, _ := strconv.Atoi(one(t, conn, "SELECT max(pending_entries)::text FROM walle.indexes"))
		for sql, most := range indexedQueries {
			all := "SELECT q::text FROM (" + sql + ") q ORDER BY 1"
			if got, want := texts(t, conn, all), texts(t, scanning, all); !slices.Equal(got, want) || len(want) == 0 {
				t.Errorf("%s: got %v, want %v", sql, got, want)
			}
			soon(t, func() error { // the key's index may be the last one to be built
				if read := explained(t, conn, "Entries Read", sql); read > most*(1+pending) {
					return fmt.Errorf("%s reads %d entries, want at most %d", sql, read, most)
				}
				return nil
			})
		}
	}
	check(member)
	check(connect(t, c.DSN(2)))

	mustExec(t, member, "ALTER STREAM e DROP gone", "ALTER STREAM e ALTER n TYPE bigint", "ALTER STREAM e ALTER id TYPE text")
	walle := func(command string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), walleBinary(t), append([]string{command, "--dsn", c.DSN(1)}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("walle %s: %v\n%s", command, err, out)
		}
		return string(out)
	}
	printed := func() []string { return regexp.MustCompile("CREATE INDEX.*").FindAllString(walle("schema"), -1) }
	dir, before := t.TempDir(), printed()
	walle("backup", dir)
	mustExec(t, member, "DROP STREAM e", "DROP STREAM wide")
	walle("restore", dir)
	if after := printed(); len(before) != 5 || !slices.Equal(after, before) {
		t.Errorf("the indexes were %q, and are restored as %q", before, after)
	}
	mustExec(t, member, strings.Join(before, ""))
	check(member)
}

// testIndex: an index is built from evicted entries, and a look-up fetches only its candidate's block.
func (a *archiveScene) testIndex(t *testing.T) {
	const entries = 20_000
	mustExec(t, a.writer, "CREATE STREAM requests (id int, body text) WITH (members = 'n1', local_retention = '1ms')", "CLAIM STREAM requests",
		fmt.Sprintf("INSERT INTO requests SELECT g, repeat(md5(g::text), 12) FROM generate_series(1, %d) g", entries))
	waitFor(t, a.writer, fmt.Sprint(entries+1), "SELECT first::text FROM walle.replicas WHERE stream = 'requests'")
	mustExec(t, a.writer, "CREATE INDEX ON requests (id)")
	awaitIndexes(t, a.writer)
	const query = "SELECT id::text FROM requests WHERE id = 12345"
	lookUp := explained(t, connect(t, a.DSN(2)), "Bytes", query) // each on a node that has nothing in its cache
	scan := explained(t, connect(t, a.DSN(3)), "Bytes", "SELECT sum(id) FROM requests")
	t.Logf("a look-up fetches %d bytes, and a scan %d", lookUp, scan)
	if got := texts(t, a.writer, query); len(got) != 1 || lookUp > scan/10 {
		t.Errorf("the look-up finds %v", got)
	}
	mustExec(t, a.writer, "DROP STREAM requests")
}
