package pgfront_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// numberLines returns a line for each number from first to last.
func numberLines(first, last int) string {
	var lines []byte
	for n := first; n <= last; n++ {
		lines = fmt.Appendln(lines, n)
	}
	return string(lines)
}

// beginCopy sends the first rows of a COPY. The function that it returns sends the rest. pgx's CopyFrom would wait for a
// mutex, which stops the clock of a bubble.
func beginCopy(t *testing.T, conn *pgx.Conn, target, rows string) (end func(rest string) error) {
	return beginCopyIn(t, conn, "COPY "+target+" FROM STDIN", rows)
}

// beginCopyIn is beginCopy for a Query that may have other statements too.
func beginCopyIn(t *testing.T, conn *pgx.Conn, query, rows string) (end func(rest string) error) {
	front := conn.PgConn().Frontend()
	send := func(first, second pgproto3.FrontendMessage) {
		front.Send(first)
		front.Send(second)
		if err := front.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	send(&pgproto3.Query{String: query}, &pgproto3.CopyData{Data: []byte(rows)})
	return func(rest string) (failure error) {
		send(&pgproto3.CopyData{Data: []byte(rest)}, &pgproto3.CopyDone{})
		for {
			message, err := front.Receive()
			if err != nil {
				return err
			}
			switch m := message.(type) {
			case *pgproto3.ErrorResponse:
				failure = pgconn.ErrorResponseToPgError(m)
			case *pgproto3.ReadyForQuery:
				return failure
			}
		}
	}
}

// wantPrefix fails unless column n of a stream has exactly the numbers from 1 to last, in their order.
func wantPrefix(t *testing.T, conn *pgx.Conn, stream string, last int) {
	t.Helper()
	var rows, inPlace int
	err := conn.QueryRow(t.Context(), "SELECT count(*), count(*) FILTER (WHERE n = entry_id) FROM "+stream).Scan(&rows, &inPlace)
	if err != nil || rows != last || inPlace != last {
		t.Errorf("%s has %d rows, %d of them in their place, want %d: %v", stream, rows, inPlace, last, err)
	}
}

// A COPY that is refused must leave no row, whatever its size, and its corrected input must then give each row once.
func TestFailedCopyLeavesNothing(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		conn := s.connect(1)
		for _, c := range []struct {
			create, bad, code, detail string
			rows                      int
		}{
			{"TABLE s (n int)", "x", "22P02", "", 3},
			{"TABLE s (n int)", "x", "22P02", "", 65_536},
			{"TABLE s (n int)", "x", "22P02", "", 65_537},
			{"STREAM s (n int)", "x", "22P02", "", 70_000},
			{"TABLE s (id serial, n int CHECK (n > 0))", "0", "23514", "", 70_000},
			{"STREAM s (n int PRIMARY KEY) WITH (writers = 'any')", "5", "23505", "Key (n)=(5) is also in an earlier row", 9000},
			{"TABLE s (n int PRIMARY KEY)", "5", "23505", "Key (n)=(5) is also in an earlier row", 70_000},
			{"TABLE s (n int PRIMARY KEY)", "1", "23505", "Key (n)=(1) already exists", 70_000},
			{"TABLE s (id serial PRIMARY KEY, n int UNIQUE)", "5", "23505", "Key (n)=(5)", 70_000},
			{"TABLE s (id serial PRIMARY KEY, n int UNIQUE)", "1", "23505", "Key (n)=(1)", 70_000},
		} {
			exec(t, conn, "CREATE "+c.create)
			if c.create == "STREAM s (n int)" {
				exec(t, conn, "CLAIM STREAM s")
			}
			exec(t, conn, "INSERT INTO s (n) VALUES (1)")
			wantCopyError(t, beginCopy(t, conn, "s (n)", numberLines(2, c.rows))(c.bad+"\n"), c.code, c.detail)
			wantPrefix(t, conn, "s", 1)
			if err := beginCopy(t, conn, "s (n)", numberLines(2, c.rows))(""); err != nil {
				t.Fatal(c.create, err)
			}
			wantPrefix(t, conn, "s", c.rows)
			exec(t, conn, "DROP STREAM s")
		}
	})
}

func wantCopyError(t *testing.T, err error, code, detail string) *pgconn.PgError {
	t.Helper()
	told, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || told.Code != code || !strings.Contains(told.Detail, detail) {
		t.Fatalf("got %#v, want %s with %q", err, code, detail)
	}
	return told
}

// The versions of a large COPY must continue those of the stream, and each other, across its groups.
func TestLargeCopyChecksVersions(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE STREAM s (k int, n int) WITH (writers = 'any', key = 'k')", "INSERT INTO s (k, n) VALUES (1, 1), (2, 2)")
		var rows []byte
		for n := 3; n <= 70_000; n++ {
			rows = fmt.Appendf(rows, "%d\t%d\t%d\n", n%1000, n, (n+999)/1000)
		}
		copyRows := func(last string) error { return beginCopy(t, conn, "s (k, n, version)", string(rows))(last) }
		told := wantCopyError(t, copyRows("1\t0\t70\n"), "23505", "Key (k, version)=(1, 70) is also in an earlier row. The current version is 1.")
		if told.Where != "COPY s, row 69999" {
			t.Errorf("the context is %q", told.Where)
		}
		wantCopyError(t, copyRows("1\t0\t72\n"), "22023", "(1, 72) is not the next version")
		wantCopyError(t, copyRows("1000\t0\t2\n"), "22023", "(1000, 2) is not the next version")
		wantPrefix(t, conn, "s", 2)
		if err := copyRows("1\t70001\t\\N\n1\t70002\t72\n"); err != nil {
			t.Fatal(err)
		}
		wantPrefix(t, conn, "s", 70_002)
	})
}

// A large COPY must append nothing if one of its rows has a null that the table has begun to refuse meanwhile.
func TestLargeCopyChecksNewNotNull(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn, other := s.connect(0), s.connect(0)
		for _, c := range []struct {
			action, last string
			rows         int
		}{
			{"ALTER n SET NOT NULL", "\\N\n", 0}, {"ADD CHECK (n IS NOT NULL)", "\\N\n", 0}, {"ALTER n SET NOT NULL", "", 70_000},
		} {
			exec(t, other, "DROP TABLE IF EXISTS s", "CREATE TABLE s (n int)")
			end := beginCopy(t, conn, "s", numberLines(1, 70_000))
			<-time.After(time.Second)
			exec(t, other, "ALTER TABLE s "+c.action)
			if err := end(c.last); c.rows == 0 {
				wantCopyError(t, err, "40001", "")
			}
			wantPrefix(t, other, "s", c.rows)
		}
	})
}

// The ids of a large COPY must be counted across its spool.
func TestLargeCopyChecksIDs(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE STREAM s (n int)", "CLAIM STREAM s")
		var rows []byte
		for n := 1; n <= 70_000; n++ {
			rows = fmt.Appendf(rows, "%d\t%d\n", n, n)
		}
		wantCopyError(t, beginCopy(t, conn, "s (entry_id, n)", string(rows))("7\t0\n"), "23505", "")
		wantCopyError(t, beginCopy(t, conn, "s (entry_id, n)", string(rows))("70002\t0\n"), "22023", "")
		if err := beginCopy(t, conn, "s (entry_id, n)", string(rows))("70001\t70001\n"); err != nil {
			t.Fatal(err)
		}
		wantPrefix(t, conn, "s", 70_001)
	})
}

// Once a large COPY has begun to append, a cancellation must not stop it. A fault does, and the error counts the rows.
func TestCopyThatHasBegun(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer, other := s.connect(0), s.connect(0)
		s.nodes.Separate(roundTrip)
		interrupt := func(columns, statement string) error {
			exec(t, other, "DROP TABLE IF EXISTS s", "CREATE TABLE s "+columns)
			end, done := beginCopy(t, writer, "s (n)", numberLines(1, 100_000)), make(chan error)
			go func() { done <- end("") }()
			for hasRows := false; !hasRows; <-time.After(roundTrip / 2) {
				if err := other.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM s)").Scan(&hasRows); err != nil {
					t.Fatal(err)
				}
			}
			exec(t, other, statement)
			return <-done
		}
		columns := "(n int, padding text DEFAULT repeat('.', 1000))" // so that groups have to wait for those in flight
		if testing.Short() {
			columns = "(n int PRIMARY KEY)"
		}
		const cancel = "SELECT 1 / count(*) FROM pg_stat_activity WHERE CASE WHEN query LIKE 'COPY%' THEN pg_cancel_backend(pid) END"
		if err := interrupt(columns, cancel); err != nil {
			t.Fatal(err)
		}
		wantPrefix(t, other, "s", 100_000)

		err := interrupt("(n int PRIMARY KEY)", "INSERT INTO s VALUES (100000)")
		told := wantCopyError(t, err, "08007", "The first 98304 of the 100000 rows are in the stream")
		if told.DataTypeName != "rows_appended=98304 rows_unknown=0" || !strings.Contains(told.Detail, "23505") {
			t.Errorf("the error is %#v", told)
		}
		eventually(t, other, "98304 98304", "SELECT count(*) || ' ' || max(n) FROM s WHERE n < 100000")
	})
}

// A COPY whose input takes ten leases must keep its claim beside a standby, and show no row before its end.
func TestLongCopyKeepsClaim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer, standby, reader := s.connect(0), s.connect(1), s.connect(2)
		exec(t, writer, "CREATE STREAM s (n int)", "CLAIM STREAM s WITH (lease = '1s', renew = 'client')")
		claimed := make(chan error)
		go func() {
			_, err := standby.Exec(t.Context(), "CLAIM STREAM s")
			claimed <- err
		}()
		end, front := beginCopy(t, writer, "s", numberLines(1, 1000)), writer.PgConn().Frontend()
		for n := 1000; n < 101_000; n += 1000 {
			<-time.After(100 * time.Millisecond)
			front.Send(&pgproto3.CopyData{Data: []byte(numberLines(n+1, n+1000))})
			if err := front.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		wantPrefix(t, reader, "s", 0)
		if err := errors.Join(end(""), <-claimed); err != nil {
			t.Fatal(err)
		}
		wantPrefix(t, reader, "s", 101_000)
	})
}

// Statements that stay open must keep no memory from others, even on a small node.
func TestOpenCopiesLeaveRoom(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1, func(c *pgfront.Config) { c.QueryMemory, c.MessageMemory = 1<<20, 1000<<10 })
		idle, busy := s.connect(0), s.connect(0)
		exec(t, idle, "CREATE TABLE s (n int)")
		end := beginCopy(t, idle, "s", numberLines(20_001, 40_000))
		<-time.After(time.Second)
		if err := errors.Join(beginCopy(t, busy, "s", numberLines(1, 20_000))(""), end("")); err != nil {
			t.Fatal(err)
		}
		wantPrefix(t, busy, "s", 40_000)
	})
}

// A large COPY must be refused if its rows would get past a ROLLBACK, or past the isolation of its transaction.
func TestLargeCopyAmongStatements(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn, rows := serve(t, 1).connect(0), numberLines(1, 70_000)
		exec(t, conn, "CREATE TABLE s (n int)", "CREATE TABLE other (n int)")
		for _, query := range []string{
			"COPY s FROM STDIN; ROLLBACK",
			"COPY s FROM STDIN; BEGIN; ROLLBACK",
			"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT * FROM other; COPY s FROM STDIN",
			"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT * FROM s; COPY s FROM STDIN; SELECT * FROM s",
		} {
			wantCopyError(t, beginCopyIn(t, conn, query, rows)(""), "54000", "")
			wantPrefix(t, conn, "s", 0)
		}
		if err := beginCopyIn(t, conn, "SELECT * FROM other; COPY s FROM STDIN; COMMIT", rows)(""); err != nil {
			t.Error(err)
		}
		wantPrefix(t, conn, "s", 70_000)
	})
}

// A COPY that exceeds the room for temporary files must append nothing, and name a way that works.
func TestCopyBeyondTemporaryFiles(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE TABLE s (n int)", "SET temp_file_limit = '600kB'")
		if told := wantCopyError(t, beginCopy(t, conn, "s", numberLines(1, 200_000))(""), "53400", ""); !strings.Contains(told.Hint, "walle load") {
			t.Errorf("the hint is %q", told.Hint)
		}
		wantPrefix(t, conn, "s", 0)
	})
}

// Rows that are chunks by themselves, empty ones too, must keep their bytes and their places.
func TestCopyOfLargeRows(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE STREAM s WITH (writers = 'any')")
		for _, size := range []int{600_000, 9_000_000} {
			large := strings.Repeat("x", size) + "\n"
			if err := beginCopy(t, conn, "s", "\n"+large+"a\nbc\n")(large); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, conn, "{0,600000,1,2,600000,0,9000000,1,2,9000000}", "SELECT array_agg(length(data) ORDER BY entry_id)::text FROM s")
	})
}
