package pgfront_test

import (
	"errors"
	"fmt"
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
	front := conn.PgConn().Frontend()
	send := func(first, second pgproto3.FrontendMessage) {
		front.Send(first)
		front.Send(second)
		if err := front.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	send(&pgproto3.Query{String: "COPY " + target + " FROM STDIN"}, &pgproto3.CopyData{Data: []byte(rows)})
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

// A failed COPY must leave no row in a table if it fits a transaction, and otherwise only its first groups.
func TestFailedCopyLeavesPrefix(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		conn := s.connect(0)
		s.nodes.Separate(roundTrip) // so that later groups are ready before an answer arrives
		for _, c := range []struct {
			create, input, code string
			left                int
		}{
			{"STREAM s (n int PRIMARY KEY) WITH (writers = 'any')", numberLines(1, 9000) + "5\n" + numberLines(9001, 25_000), "23505", 8192},
			{"TABLE s (n int PRIMARY KEY)", numberLines(1, 9000) + "5\n", "23505", 0},
			{"TABLE s (id serial, n int CHECK (n > 0))", numberLines(1, 9000) + "0\n", "23514", 0},
			{"TABLE s (n int)", numberLines(1, 65_536) + "x\n", "22P02", 0},
			{"TABLE s (n int)", numberLines(1, 65_537) + "x\n", "22P02", 65_536},
		} {
			exec(t, conn, "CREATE "+c.create)
			wantError(t, c.create, beginCopy(t, conn, "s (n)", c.input)(""), c.code)
			wantPrefix(t, conn, "s", c.left)
			exec(t, conn, "DROP STREAM s")
		}
	})
}

// The rows of a COPY that stays open must appear after ten seconds, even if its client is silent, but not under strict.
func TestOpenCopyAppends(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		writer, reader := s.connect(0), s.connect(0)
		for strict, early := range map[string]int{"off": 8192, "on": 0} {
			exec(t, writer, "CREATE TABLE s (n int)", "SET strict = "+strict)
			end := beginCopy(t, writer, "s", numberLines(1, 9000)+"90")
			<-time.After(9 * time.Second)
			wantPrefix(t, reader, "s", 0)
			<-time.After(2 * time.Second)
			wantPrefix(t, reader, "s", early)
			if err := end("01\n"); err != nil {
				t.Fatal(err)
			}
			wantPrefix(t, reader, "s", 9001)
			exec(t, writer, "DROP TABLE s")
		}
	})
}

// A large COPY must wait for the memory of its buffer, and still be atomic afterwards. A small one must not wait.
func TestCopyWaitsForBuffer(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1, func(c *pgfront.Config) { c.QueryMemory, c.MessageMemory = 1<<20, 1000<<10 })
		first, second, small := s.connect(0), s.connect(0), s.connect(0)
		exec(t, first, "CREATE TABLE a (n int)", "CREATE TABLE b (n int)", "SET strict = on")
		endFirst := beginCopy(t, first, "a", numberLines(1, 20_000))
		<-time.After(time.Second)
		endSecond := beginCopy(t, second, "b", numberLines(4, 20_000))
		if err := beginCopy(t, small, "b", numberLines(1, 3))(""); err != nil {
			t.Fatal(err)
		}
		<-time.After(15 * time.Second)
		eventually(t, small, "1", "SELECT count(*)::text FROM walle.sessions WHERE state = 'waiting for memory'")
		if err := endFirst(""); err != nil {
			t.Fatal(err)
		}
		wantError(t, "a bad last row", endSecond("x\n"), "22P02")
		wantPrefix(t, small, "a", 20_000)
		wantPrefix(t, small, "b", 3)
	})
}

// Statements that stay open must take only the memory that they have filled.
func TestOpenCopiesLeaveRoom(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1, func(c *pgfront.Config) { c.QueryMemory, c.MessageMemory = 1<<20, 8<<20 })
		idle, busy := s.connect(0), s.connect(0)
		exec(t, idle, "CREATE TABLE s (n int)", "SET strict = on")
		end := beginCopy(t, idle, "s", numberLines(20_001, 40_000))
		<-time.After(time.Second)
		if err := errors.Join(beginCopy(t, busy, "s", numberLines(1, 20_000))(""), end("")); err != nil {
			t.Fatal(err)
		}
		wantPrefix(t, busy, "s", 40_000)
	})
}
