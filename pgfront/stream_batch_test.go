package pgfront_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/tools/longtest"
)

// TestBatchesMatchSingleRows_Slow fails if a client can tell whether a scan has run in batches: by its rows, by where its
// portal is suspended, or by its error and the rows before that. A volatile condition makes a scan go row by row.
func TestBatchesMatchSingleRows_Slow(t *testing.T) {
	longtest.Slow(t)
	conn := serve(t, 1).connect(0)
	exec(t, conn, "CREATE STREAM b", "CLAIM STREAM b",
		`INSERT INTO b (data) SELECT repeat(n::text, CASE n WHEN 700 THEN 30000 ELSE n % 50 END)::bytea
			FROM generate_series(1, 1500) n`,
		"CREATE STREAM c (t text, i int, l bigint, n numeric, at timestamptz, j jsonb, a int[]) WITH (key = 't')", "CLAIM STREAM c",
		`INSERT INTO c SELECT repeat('é', n % 70), nullif(n % 9 - 4, 2), n * -5000000000, nullif(n, 77) / 8.0, to_timestamp(n),
			jsonb_build_object('k', n % 3), CASE WHEN n % 4 = 0 THEN ARRAY[n, NULL] END FROM generate_series(1, 1500) n`,
		"ALTER STREAM c ADD COLUMN added int DEFAULT 5",
		"INSERT INTO c (t, added) SELECT 'late', nullif(n % 7, 0) FROM generate_series(1, 200) n")
	compare := func(sql, end string) {
		for _, most := range []uint32{0, 300} {
			for format := range int16(2) {
				got := repliesTo(t, conn, strings.ReplaceAll(sql, "?", "true"), format, most)
				want := repliesTo(t, conn, strings.ReplaceAll(sql, "?", "random() + term > 0"), format, most)
				if last := got[len(got)-1]; !slices.Equal(got, want) || !strings.Contains(last, end) {
					t.Errorf("%s in format %d, %d at a time: %d messages up to %.200q, want %d up to %q",
						sql, format, most, len(got), last, len(want), end)
				}
			}
		}
	}
	for _, c := range [][2]string{
		{"SELECT * FROM b WHERE ?", "SELECT"},
		{"SELECT FROM b WHERE ?", "SELECT"},
		{"SELECT data, entry_id, data FROM b WHERE ? ORDER BY entry_id DESC", "SELECT"},
		{"SELECT data FROM b WHERE entry_id % 400 = 3 AND length(data) > 4 AND ?", "SELECT 3"},
		{"SELECT appended_at FROM b WHERE entry_id IN (3, 4, 5, 900, 901, 902) AND ?", "SELECT 6"},
		{"SELECT * FROM c WHERE ?", "SELECT"},
		{"SELECT added, j, t FROM c WHERE i < 3 AND l % 3 = 0 AND n > 20 AND ?", "SELECT"},
		{"SELECT entry_id, added FROM c WHERE t = 'late' AND added <> 5 AND ?", "SELECT 144"},
		{"SELECT a, n FROM c WHERE j ->> 'k' = '1' AND ? LIMIT 333 OFFSET 7", "SELECT"},
		{"SELECT l FROM (SELECT i, l FROM c WHERE ? OFFSET 1490) s", "SELECT 210"},
		{"SELECT count(*) FROM c WHERE i = 3 AND ?", "SELECT 1"},
		{"SELECT max(t) FROM c WHERE ?", "SELECT 1"},
		{"SELECT sum(n), min(at), count(DISTINCT i), array_agg(j ORDER BY l) FROM c WHERE ?", "SELECT 1"},
		{"SELECT i, count(*), max(t) FROM c WHERE ? GROUP BY ROLLUP (i)", "SELECT 10"},
		{"SELECT l FROM c WHERE 1 / (entry_id - 1000) < 5 AND ?", "22012"},
		{"SELECT l FROM c WHERE 1 / (entry_id - 1000) < 5 AND ? LIMIT 999", "SELECT"},
		{"SELECT sum(ln(999 - entry_id)) FROM c WHERE 1 / (entry_id - 1000) < 5 AND ?", "2201E"},
		{"SELECT data FROM b WHERE get_byte(data, 0) = 49 AND ?", "2202E"},
	} {
		compare(c[0], c[1])
	}
	exec(t, conn, "BEGIN", "INSERT INTO c (t) VALUES ('own'), ('rows')")
	compare("SELECT t FROM c WHERE ?", "SELECT")
	compare("SELECT t FROM c WHERE ? ORDER BY entry_id DESC", "SELECT")
}

// repliesTo runs a query, most rows at a time, and returns the encoded messages up to its end or its error.
func repliesTo(t *testing.T, conn *pgx.Conn, sql string, format int16, most uint32) (replies []string) {
	front := conn.PgConn().Frontend()
	send := func(messages ...pgproto3.FrontendMessage) {
		for _, m := range messages {
			front.Send(m)
		}
		if err := front.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	execute, flush := &pgproto3.Execute{MaxRows: most}, &pgproto3.Flush{}
	send(&pgproto3.Parse{Query: sql}, &pgproto3.Bind{ResultFormatCodes: []int16{format}}, execute, flush)
	for {
		m, err := conn.PgConn().ReceiveMessage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		switch m.(type) {
		case *pgproto3.ReadyForQuery:
			return replies
		case *pgproto3.PortalSuspended:
			send(execute, flush)
		case *pgproto3.CommandComplete, *pgproto3.ErrorResponse:
			send(&pgproto3.Sync{})
		}
		encoded, err := m.Encode(nil)
		if err != nil {
			t.Fatal(err)
		}
		replies = append(replies, string(encoded))
	}
}

// Whole numbers that share a slot in the cache of groups, and null, must be grouped as their numerics are.
func TestGroupsByWholeNumber(t *testing.T) {
	conn := serve(t, 1).connect(0)
	const sql = "SELECT nullif(n / 2 % 41 * 8 - 160, 8)::?, sum(n) FROM generate_series(1, 1000) n GROUP BY 1 ORDER BY 1"
	got := repliesTo(t, conn, strings.ReplaceAll(sql, "?", "int"), 0, 0)
	want := repliesTo(t, conn, strings.ReplaceAll(sql, "?", "numeric"), 0, 0)
	if !slices.Equal(got, want) || !strings.Contains(got[len(got)-1], "SELECT 41") {
		t.Errorf("got %q, want %q", got, want)
	}
}
