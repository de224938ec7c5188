package pgfront_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
)

func TestRoundTripsOfCounter(t *testing.T) {
	setUp := []string{"CREATE TABLE s (id serial PRIMARY KEY, n int) WITH (lease = '1min')",
		"INSERT INTO s (n) SELECT generate_series(1, 2000)", "INSERT INTO s (n) VALUES (0)"} // the block is large now
	countTrips(t, setUp, func(_, n2 tripCounter) {
		const insert = "INSERT INTO s (n) VALUES ($1)"
		n2.uncounted("INSERT INTO s (n) VALUES (0)", "PREPARE put AS "+insert)
		n2.takes(3, "INSERT INTO s (n) VALUES (1)", "INSERT INTO s DEFAULT VALUES; INSERT INTO s VALUES (DEFAULT, 1), (0, 2); EXECUTE put(3)")
		n2.send(3, executeMany(insert, 0)...)
		n2.send(3, executeMany(insert+" RETURNING id", 0, &pgproto3.Sync{})...)
		n2.takes(0, "BEGIN")
		n2.send(2, executeMany(insert, 0)...)
		n2.send(2, executeMany(insert, 0, &pgproto3.Parse{Query: "INSERT INTO s (n) VALUES ($1 + 1)"})...)
	})
}

// Statements that share a draw must get the same numbers as those that arrive one by one.
func TestCommonDrawNumbersAlike(t *testing.T) {
	statements := []string{
		"INSERT INTO s (n) VALUES (1) RETURNING id", "INSERT INTO s (n) VALUES (2), (3) RETURNING id", "EXECUTE put(4)",
		"INSERT INTO s VALUES (5, DEFAULT), (6, -1) RETURNING id", "INSERT INTO s (id, n) VALUES (-2, 7)", "INSERT INTO s VALUES (8)",
		"INSERT INTO s (n) VALUES (NextVal('s_id_seq')), (9) RETURNING *", "INSERT INTO s (n) VALUES (lastval()) RETURNING *",
		"INSERT INTO s (n) VALUES (setval('s_id_seq', 50)) RETURNING id", "INSERT INTO s (n) SELECT 10 RETURNING id",
		"INSERT INTO s (n) VALUES ((SELECT last_value FROM s_id_seq))", "SELECT nextval('s_id_seq')", "SELECT last_value FROM s_id_seq",
	}
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		for seed := range uint64(10) {
			r, texts := rand.New(rand.NewPCG(seed, 0)), slices.Clone(statements[:1])
			for range 20 {
				texts = append(texts, statements[r.IntN(len(statements))])
			}
			var messages []pgproto3.FrontendMessage
			for _, text := range texts {
				messages = append(messages, &pgproto3.Parse{Query: text}, &pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.Sync{})
			}
			rows := func(pause time.Duration, messages ...pgproto3.FrontendMessage) []string {
				conn := s.connect(0)
				defer conn.Close(t.Context())
				exec(t, conn, "DROP TABLE IF EXISTS s", "CREATE TABLE s (n int, id serial)"+[]string{"", " WITH (key = 'n')"}[seed%2],
					"PREPARE put AS INSERT INTO s (n) VALUES ($1)")
				answers := answersTo(t, conn, pause, append(messages, &pgproto3.Query{String: "TABLE s"})...)
				return slices.DeleteFunc(answers, func(answer string) bool { return answer[1] != 'D' && answer[1] != 'E' })
			}
			query := strings.Join(texts, "; ")
			want, pipelined, simple := rows(10*time.Millisecond, messages...), rows(0, messages...), rows(0, &pgproto3.Query{String: query})
			if !slices.Equal(pipelined, want) || !slices.Equal(simple, want) {
				t.Fatalf("%s\none by one: %v\npipelined:  %v\none query:  %v", query, want, pipelined, simple)
			}
		}
	})
}

// Numbers that a failed batch has left over must not follow greater ones, and a counter must reach its very end.
func TestCommonDrawEnds(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		a, b := s.connect(0), s.connect(0)
		number := func(conn *pgx.Conn, query string) (n int64) {
			if err := conn.QueryRow(t.Context(), query, pgx.QueryExecModeExec).Scan(&n); err != nil {
				t.Fatal(err)
			}
			return n
		}
		for kind, last := range map[string]int64{"smallserial": 1<<15 - 1, "bigserial": 1<<63 - 1} {
			const one, many = "INSERT INTO s DEFAULT VALUES RETURNING id", "INSERT INTO s (n) VALUES ($1)"
			exec(t, a, "DROP TABLE IF EXISTS s", "CREATE TABLE s (id "+kind+", n int CHECK (n <> 3))")
			answersTo(t, a, 0, executeMany(many, 0)...)
			if first, second := number(b, one), number(a, one); second != first+1 || (kind == "smallserial" && first > 20) {
				t.Errorf("%s: %d follows %d", kind, second, first)
			}
			exec(t, a, fmt.Sprintf("SELECT setval('s_id_seq', %d)", last-5))
			answersTo(t, a, 0, executeMany(many, 10, &pgproto3.Sync{})...)
			if id, n := number(a, "SELECT max(id) FROM s"), number(a, "SELECT max(n) FROM s"); id != last || n != 14 {
				t.Errorf("%s: the last row is (%d, %d), want (%d, 14)", kind, id, n, last)
			}
		}
	})
}
