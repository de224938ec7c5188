package pgfront_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/query/tempfile"
)

// idleQueries each keep some megabytes after their first row.
var idleQueries = map[string]string{
	"sort":   "SELECT n, note FROM s ORDER BY note",
	"groups": "SELECT note, avg(n), array_agg(n), count(DISTINCT n) FROM s GROUP BY 1",
	"join":   "SELECT a.note, b.note FROM s a FULL JOIN s b ON a.n = b.n + 100",
	"window": "SELECT note, lag(note, 100) OVER (ORDER BY -n) FROM s",
	"with":   "WITH w AS MATERIALIZED (SELECT note FROM s) SELECT note, (SELECT count(*) FROM w) FROM w",
}

// pressedRole has a quota of memory, and a query that needs nearly all of it.
type pressedRole struct {
	*served
	other *pgx.Conn
}

func servePressed(t *testing.T) pressedRole {
	s := serve(t, 1, func(c *pgfront.Config) {
		c.Temp = tempfile.NewSpace(t.TempDir(), func() (int64, error) { return 1 << 30, nil })
	})
	r := pressedRole{s, s.connect(0)}
	exec(t, r.other, "CREATE STREAM s (n int, note text)", "CLAIM STREAM s",
		"INSERT INTO s SELECT n, repeat(md5(n::text), 32) FROM generate_series(1, 2000) n")
	return r
}

// press fails unless the role's idle statements spill.
func (r pressedRole) press(t *testing.T) {
	t.Helper()
	exec(t, r.other, "ALTER ROLE walle SET query_memory = '2MB'",
		"SELECT length(string_agg(note, '')) FROM s WHERE n <= 700", "ALTER ROLE walle RESET query_memory")
}

func rowsAsText(t *testing.T, conn *pgx.Conn, sql string) (rows []string) {
	t.Helper()
	result := conn.PgConn().ExecParams(t.Context(), sql, nil, nil, nil, nil).Read()
	if result.Err != nil {
		t.Fatalf("%s: %v", sql, result.Err)
	}
	for _, row := range result.Rows {
		rows = append(rows, fmt.Sprintf("%s", row))
	}
	return rows
}

// An idle cursor gives its memory to a query that would fail otherwise, and still returns the same rows.
func TestIdleCursorsSpill(t *testing.T) {
	r := servePressed(t)
	for name, query := range idleQueries {
		conn := r.connect(0)
		exec(t, conn, "SET temp_file_limit = '50MB'") // less than work_mem
		want := rowsAsText(t, conn, query)
		for _, declare := range []string{"BEGIN; DECLARE c SCROLL CURSOR FOR ", "DECLARE c SCROLL CURSOR WITH HOLD FOR "} {
			exec(t, conn, declare+query)
			var got []string
			for _, count := range []string{"1", "1500", "ALL"} {
				got = append(got, rowsAsText(t, conn, "FETCH "+count+" c")...)
				r.press(t)
			}
			back := rowsAsText(t, conn, "FETCH BACKWARD ALL c")
			slices.Reverse(back)
			if !slices.Equal(got, want) || !slices.Equal(back, want) {
				t.Errorf("%s%s: the rows differ from those of the query", declare, name)
			}
			exec(t, conn, "CLOSE c", "ROLLBACK")
		}
	}
	const spilled = "SELECT concat_ws(' ', temp_files > 0, temp_bytes > 0) FROM pg_stat_database WHERE datname = current_database()"
	eventually(t, r.other, "t t", spilled)
	exec(t, r.other, "SELECT pg_stat_reset()")
	eventually(t, r.other, "f f", spilled)
}

// The same goes for a suspended portal, and for a result that its client has stopped reading.
func TestIdlePortalsSpill(t *testing.T) { enginetest.Run(t, testIdlePortalsSpill) }

func testIdlePortalsSpill(t *testing.T) {
	r := servePressed(t)
	const query = "SELECT note, note, note, note, note FROM s ORDER BY -n" // more than a connection buffers
	want := rowsAsText(t, r.other, query)
	for _, first := range []uint32{1, 0} {
		front := r.connect(0).PgConn().Frontend()
		var got []string
		read := func(rows int, messages ...pgproto3.FrontendMessage) {
			for _, m := range messages {
				front.Send(m)
			}
			err := front.Flush()
			for err == nil && len(got) < rows {
				var message pgproto3.BackendMessage
				message, err = front.Receive()
				switch m := message.(type) {
				case *pgproto3.DataRow:
					got = append(got, fmt.Sprintf("%s", m.Values))
				case *pgproto3.ErrorResponse:
					t.Fatal(m.Message)
				}
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		read(1, &pgproto3.Parse{Query: query}, &pgproto3.Bind{}, &pgproto3.Execute{MaxRows: first}, &pgproto3.Flush{})
		synctest.Wait()
		r.press(t)
		read(len(want), &pgproto3.Execute{}, &pgproto3.Sync{})
		if !slices.Equal(got, want) {
			t.Errorf("Execute of %d rows: the rows differ from those of the query", first)
		}
	}
}
