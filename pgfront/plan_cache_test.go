package pgfront_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/tools/longtest"
)

// transcript is a session that writes down all that it is told.
type transcript struct {
	t    *testing.T
	conn *pgconn.PgConn
	told strings.Builder
}

func newTranscript(t *testing.T, s *served) *transcript {
	r := &transcript{t: t}
	r.conn = s.connect(0, func(c *pgx.ConnConfig) {
		c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { fmt.Fprintln(&r.told, *n) }
	}).PgConn()
	return r
}

// simple returns the answer to a simple query.
func (r *transcript) simple(text string) string {
	r.told.Reset()
	results, err := r.conn.Exec(r.t.Context(), text).ReadAll()
	return r.answer(err, results...)
}

// unnamed returns the answer to an unnamed statement.
func (r *transcript) unnamed(text string, types []uint32, args ...[]byte) string {
	r.told.Reset()
	result := r.conn.ExecParams(r.t.Context(), text, args, types, nil, nil).Read()
	return r.answer(result.Err, result)
}

func (r *transcript) answer(err error, results ...*pgconn.Result) string {
	for _, result := range results {
		fmt.Fprintf(&r.told, "%v %q %v\n", result.FieldDescriptions, result.Rows, result.CommandTag)
	}
	return fmt.Sprintf("%s%#v", &r.told, err)
}

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func forSeeds(t *testing.T, seeds uint64, test func(*testing.T, *rand.Rand)) {
	for seed := range seeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

const createPlanned = "CREATE STREAM s (k int, v varchar(4), n numeric(6,2), j jsonb, at timestamptz, b bytea, " +
	"i interval hour) WITH (writers = 'any', key = 'k', expiring_keys)"

// literalsFor has the literals for each placeholder of repeatedStatements.
var literalsFor = map[string][]string{
	"#k": {"1", "2", "3", "4", "007", "-1", "- 2", "'2'", "'x'", "2.5", "2147483648", "-2147483648", "9223372036854775808", "0x2", "NULL"},
	"#v": {"'a'", "'b'", "''", "'it''s'", "'too long'", "'ab    '", "'é'", "'$1'", "E'\\n'", "'a'\n'b'", "5"},
	"#j": {`'{"b": 1, "a": [1.50, "\u00e9"], "b": 2}'`, `'{}'`, `'1e2'`, `'{'`, `'"\u0000"'`},
	"#t": {"'2020-03-04 05:06'", "'03/04/2020'", "'epoch'", "'never'"},
	"#b": {`'\x00ff'`, `'abc'`, `'\x0'`, `'"a\\b"'`},
	"#i": {"'1'", "'2'"},
}

var repeatedStatements = []string{
	"INSERT INTO s (k, v) VALUES (#k, #v) RETURNING entry_id, k, v",
	"insert into s (k, n, j) values (1,#k,#j), (2, abs(-1), #j::jsonb) returning n, j;",
	"INSERT INTO s (k, at, v) VALUES (3, #t, #v::varchar(2)) RETURNING at, v",
	"INSERT INTO s (k, b) VALUES (#k, #b) ON CONFLICT DO NOTHING",
	"INSERT INTO s (k, v) VALUES (4, #v::text || 'x') ON CONFLICT DO NOTHING",
	"INSERT INTO s (k, version) VALUES (4, #k) ON CONFLICT DO NOTHING",
	"INSERT INTO s (k, i) VALUES (1, #i) RETURNING i",
	"SELECT entry_id, version, v, n, j, at, b FROM s WHERE k = #k ORDER BY 1 DESC LIMIT 3",
	"SELECT * FROM s WHERE k=#k AND false",
	"SELECT entry_id FROM s WHERE (s.entry_id > #k AND \"v\" <> #v) LIMIT 5",
	"SELECT k = 1, count(*) FILTER (WHERE k = 2) FROM s WHERE entry_id BETWEEN #k AND 40 GROUP BY k = 1 ORDER BY 1",
	"SELECT count(*) FROM s WHERE n >= #k AND j = #j",
	"SELECT count(*) FROM s WHERE k = #k::text::int AND k < #k + 1",
	"SELECT count(*), timestamptz '03/04/2020' FROM s WHERE at <= #t",
	"SELECT relname FROM pg_class WHERE oid = 's'::regclass",
	"SELECT 'now'::timestamptz = now(), pg_sleep(0.001)",
	"SELECT query FROM pg_stat_activity WHERE pid = pg_backend_pid() AND query <> #v",
}

var planChanges = []string{
	"SET TimeZone = 'Asia/Tokyo'", "SET DateStyle = 'ISO, DMY'", "SET strict = on", "SET ROLE reader", "DISCARD ALL", "DISCARD ALL",
	"SET search_path = pg_catalog", "BEGIN", "GRANT SELECT ON s TO reader", "REVOKE ALL ON s FROM reader", "TRIM STREAM s TO 3",
	"ALTER STREAM s ADD COLUMN more int", "ALTER STREAM s DROP COLUMN more", "ALTER STREAM s ALTER COLUMN v TYPE varchar(20)",
	"DROP STREAM s; " + createPlanned,
}

// TestKeptPlans_Slow: a client cannot tell a node that keeps plans from one that has no memory for them.
func TestKeptPlans_Slow(t *testing.T) {
	longtest.Slow(t)
	placeholder := regexp.MustCompile("#.")
	forSeeds(t, longtest.Or[uint64](2, 25), func(t *testing.T, r *rand.Rand) {
		cached, plain := newTranscript(t, serve(t, 1)), newTranscript(t, serve(t, 1, func(c *pgfront.Config) { c.CacheBytes = 1 }))
		compare := func(text string, send func(*transcript, string) string) {
			if got, want := send(cached, text), send(plain, text); got != want {
				t.Fatalf("%s:\n%s\nwant\n%s", text, got, want)
			}
		}
		compare("CREATE ROLE reader; "+createPlanned, (*transcript).simple)
		for _, i := range r.Perm(3 * len(repeatedStatements)) {
			for n := range 30 {
				text := placeholder.ReplaceAllStringFunc(repeatedStatements[i%len(repeatedStatements)],
					func(p string) string { return oneOf(r, literalsFor[p]...) })
				compare(text, (*transcript).simple)
				switch types := []uint32{oneOf[uint32](r, 0, 20, 23)}; {
				case n == 20:
					compare(oneOf(r, planChanges...), (*transcript).simple)
				case n%3 == 0:
					compare(text, func(c *transcript, text string) string { return c.unnamed(text, nil) })
				case n%3 == 1:
					compare("SELECT $1, * FROM s LIMIT 0", func(c *transcript, text string) string { return c.unnamed(text, types, nil) })
				}
			}
			compare("COMMIT; RESET ROLE; RESET search_path", (*transcript).simple)
		}
	})
}
