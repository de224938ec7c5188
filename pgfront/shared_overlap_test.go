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
	"github.com/walle-log/walle/tools/longtest"
)

// randomInsert returns an INSERT into s with few keys and versions, so that conflicts of all kinds are frequent.
func randomInsert(r *rand.Rand, versioned bool, clause string) string {
	rows := make([]string, 1+r.IntN(5)/3)
	for i := range rows {
		key, version := r.IntN(40), 1
		if versioned {
			key, version = r.IntN(8), 1+r.IntN(7)/5
		}
		rows[i] = fmt.Sprintf("(%d, %d, %d)", key, version, r.IntN(21)/20)
	}
	returning := []string{"", "", " RETURNING k", " RETURNING 100 / (k - 7)"}[r.IntN(4)]
	return "INSERT INTO s (k, version, n) VALUES " + strings.Join(rows, ", ") + clause + returning
}

// randomBlock returns the statements of a transaction block.
func randomBlock(r *rand.Rand, versioned bool) []string {
	clauses := []string{"", " ON CONFLICT DO NOTHING", " ON CONFLICT (k) DO NOTHING"}
	others := []string{"SAVEPOINT a", "ROLLBACK TO a", "ROLLBACK TO a", "SELECT count(*) FROM s", "EXECUTE put(5)",
		"INSERT INTO s (k) VALUES (NULL)", "INSERT INTO other VALUES (1) ON CONFLICT DO NOTHING", "nonsense",
		"INSERT INTO s (k, n) VALUES (50, length(set_config('application_name', 'changed', true)))"}
	block, clause := []string{"BEGIN", "SAVEPOINT a"}, clauses[r.IntN(3)]
	for range 2 + r.IntN(12) {
		switch r.IntN(10) {
		case 0:
			clause = clauses[r.IntN(3)]
		case 1, 2:
			block = append(block, others[r.IntN(len(others))])
		default:
			block = append(block, randomInsert(r, versioned, clause))
		}
	}
	return append(block, "COMMIT")
}

// randomMessages sends statements in the many ways of the extended protocol.
func randomMessages(r *rand.Rand, statements []string) (messages []pgproto3.FrontendMessage) {
	syncs := r.IntN(3)
	for i, text := range statements {
		name := ""
		if r.IntN(8) == 0 {
			name = fmt.Sprint("p", i)
		}
		messages = append(messages, &pgproto3.Parse{Name: name, Query: text}, &pgproto3.Bind{PreparedStatement: name},
			&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{MaxRows: uint32(r.IntN(5) / 4)})
		switch r.IntN(20) {
		case 0:
			messages = append(messages, &pgproto3.Flush{})
		case 1:
			messages = append(messages, &pgproto3.Execute{})
		case 2: // which statement is the unnamed one?
			messages = append(messages, &pgproto3.Sync{}, &pgproto3.Query{String: "ROLLBACK TO a"},
				&pgproto3.Bind{}, &pgproto3.Execute{})
		}
		if r.IntN(2) < syncs {
			messages = append(messages, &pgproto3.Sync{})
		}
	}
	return append(messages, &pgproto3.Sync{})
}

// answersTo sends messages, with a pause after each unless that is 0, and returns all answers.
func answersTo(t *testing.T, conn *pgx.Conn, pause time.Duration, messages ...pgproto3.FrontendMessage) (answers []string) {
	wire, requests := conn.PgConn().Frontend(), 0
	for i, m := range messages {
		switch wire.Send(m); m.(type) {
		case *pgproto3.Sync, *pgproto3.Query:
			requests++
		}
		if pause > 0 || i == len(messages)-1 {
			if err := wire.Flush(); err != nil {
				t.Fatal(err)
			}
			<-time.After(pause)
		}
	}
	for requests > 0 {
		m, err := wire.Receive()
		if err != nil {
			t.Fatal(err)
		}
		switch m := m.(type) {
		case *pgproto3.ReadyForQuery:
			requests--
		case *pgproto3.RowDescription:
			for i := range m.Fields {
				m.Fields[i].TableOID = 0 // each run has a new stream
			}
		}
		encoded, _ := m.Encode(nil)
		answers = append(answers, fmt.Sprintf("%q", encoded))
	}
	return answers
}

// Statements that arrive together must get the same answers, and append the same rows, as those that arrive one by one.
func TestOverlappedInsertsAnswerAlike(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		for seed := range longtest.Or[uint64](60, 400) {
			r, versioned := rand.New(rand.NewPCG(seed, 0)), seed%2 == 0
			create := "CREATE STREAM s (k int PRIMARY KEY, n int) WITH (writers = 'any')"
			if versioned {
				create = "CREATE STREAM s (k int, n int) WITH (writers = 'any', key = 'k')"
			}
			run := func(send func(*pgx.Conn) []string) []string {
				conn := s.connect(0)
				defer conn.Close(t.Context())
				exec(t, conn, "DROP STREAM IF EXISTS s", "DROP STREAM IF EXISTS other",
					"CREATE STREAM other (k int PRIMARY KEY) WITH (writers = 'any')",
					create, "INSERT INTO s VALUES (1, 0), (2, 0), (20, 0), (21, 0)",
					"PREPARE put AS INSERT INTO s (k, version) VALUES ($1, 1)")
				return append(send(conn), answersTo(t, conn, 0, &pgproto3.Query{
					String: "ROLLBACK; SELECT k, version, n FROM s; SELECT name FROM pg_prepared_statements"})...)
			}
			block := randomBlock(r, versioned)
			compare := func(together, singly func(*pgx.Conn) []string) {
				if got, want := run(together), run(singly); !slices.Equal(got, want) {
					t.Fatalf("seed %d:\n%s\ntogether:\n%s\none by one:\n%s", seed,
						strings.Join(block, "\n"), strings.Join(got, "\n"), strings.Join(want, "\n"))
				}
			}
			messages := randomMessages(r, block)
			compare(func(conn *pgx.Conn) []string { return answersTo(t, conn, 0, messages...) },
				func(conn *pgx.Conn) []string { return answersTo(t, conn, time.Millisecond, messages...) })
			if !slices.Contains(block, "nonsense") { // that would fail a Query before its first statement
				compare(func(conn *pgx.Conn) []string { return answersUpToError(t, conn, strings.Join(block, ";")) },
					func(conn *pgx.Conn) []string { return answersUpToError(t, conn, block...) })
			}
		}
	})
}

// answersUpToError runs queries until one fails, and returns their answers without ReadyForQuery.
func answersUpToError(t *testing.T, conn *pgx.Conn, queries ...string) (answers []string) {
	for _, text := range queries {
		more := answersTo(t, conn, 0, &pgproto3.Query{String: text})
		answers = append(answers, more[:len(more)-1]...)
		if slices.ContainsFunc(more, func(answer string) bool { return strings.HasPrefix(answer, `"E`) }) {
			break
		}
	}
	return answers
}
