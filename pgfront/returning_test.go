package pgfront_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
)

// The writer rises between an INSERT and its Sync. Rows that the client has not seen yet get the true term;
// once it has seen them, the append must fail.
func TestReturningTermAcrossRise(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 2)
		admin, conn := s.connect(0), s.connect(0)
		exec(t, admin, "CREATE STREAM s WITH (members = '{n1}')")
		exec(t, conn, "SET application_name = 'writer'", "CLAIM STREAM s")
		front := conn.PgConn().Frontend()
		send := func(messages ...pgproto3.FrontendMessage) {
			for _, m := range messages {
				front.Send(m)
			}
			if err := front.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		members := []string{"{n1,n2}", "{n1}"}
		// acrossRise runs inserts, lets the writer rise, and sends rest. It returns the rows and errors.
		acrossRise := func(inserts []string, flush bool, rest ...pgproto3.FrontendMessage) (got []string) {
			for _, text := range inserts {
				send(&pgproto3.Parse{Query: text}, &pgproto3.Bind{}, &pgproto3.Execute{})
			}
			if flush {
				send(&pgproto3.Flush{})
			}
			last := inserts[len(inserts)-1]
			eventually(t, admin, "1", "SELECT count(*)::text FROM walle.sessions WHERE state <> 'active' AND statement = $$"+last+"$$")
			exec(t, admin, fmt.Sprintf("ALTER STREAM s SET (members = '%s')", members[0]))
			slices.Reverse(members)
			eventually(t, admin, "0", "SELECT count(*)::text FROM walle.changes")
			send(append(rest, &pgproto3.Sync{})...)
			for {
				switch m, err := front.Receive(); m := m.(type) {
				case nil:
					t.Fatal(err)
				case *pgproto3.DataRow:
					got = append(got, string(m.Values[0]))
				case *pgproto3.ErrorResponse:
					got = append(got, m.Code)
				case *pgproto3.ReadyForQuery:
					return got
				}
			}
		}
		const row = "entry_id || ':' || repeat('+', term::int)" // its length depends on the term
		stored := func(from int) (rows []string) {
			for id := from; id < from+3; id++ {
				var text string
				if err := admin.QueryRow(t.Context(), "SELECT "+row+" FROM s WHERE entry_id = $1", id).Scan(&text); err != nil {
					t.Fatal(err)
				}
				rows = append(rows, text)
			}
			return rows
		}

		got := acrossRise([]string{"INSERT INTO s VALUES ('a'), ('b') RETURNING " + row, "INSERT INTO s VALUES ('c') RETURNING " + row}, false)
		if len(got) != 3 || !slices.Equal(got, stored(1)) {
			t.Fatalf("at a Sync: %q", got)
		}
		got = acrossRise([]string{"INSERT INTO s VALUES ('d'), ('e'), ('f') RETURNING " + row}, false,
			&pgproto3.Parse{Query: "COMMIT"}, &pgproto3.Bind{}, &pgproto3.Execute{})
		if len(got) != 3 || !slices.Equal(got, stored(4)) {
			t.Fatalf("before a statement that ends the group: %q", got)
		}
		if got = acrossRise([]string{"INSERT INTO s VALUES ('g') RETURNING " + row}, true); len(got) != 2 || got[1] != "40001" {
			t.Fatalf("after a Flush: %q", got)
		}

		send(&pgproto3.Parse{Query: "INSERT INTO s VALUES ('g'), ('h') RETURNING " + row},
			&pgproto3.Bind{DestinationPortal: "p"}, &pgproto3.Execute{Portal: "p", MaxRows: 1})
		got = acrossRise([]string{"INSERT INTO s VALUES ('i') RETURNING " + row}, false, &pgproto3.Execute{Portal: "p"})
		if want := stored(7); !slices.Equal(got, []string{want[0], want[2], want[1]}) {
			t.Fatalf("with a portal that is resumed after another INSERT: %q", got)
		}
		send(&pgproto3.Parse{Query: "INSERT INTO s VALUES ('j') RETURNING " + row}, &pgproto3.Bind{DestinationPortal: "p"})
		if got = acrossRise([]string{"FETCH ALL FROM p"}, false); !slices.Equal(got, []string{"40001"}) {
			t.Fatalf("after a FETCH: %q", got)
		}
		got = acrossRise([]string{"INSERT INTO s VALUES ('k') RETURNING " + row, "SELECT " + row + " FROM s WHERE data = 'k'"}, false)
		if len(got) == 0 || got[len(got)-1] != "40001" {
			t.Fatalf("after a SELECT of the transaction's own row: %q", got)
		}
		got = acrossRise([]string{"INSERT INTO s VALUES ('l')", "SELECT " + row + " FROM s WHERE data = 'l'",
			"INSERT INTO s VALUES ('m') RETURNING " + row}, false)
		if !slices.Equal(got, []string{"40001"}) {
			t.Fatalf("with that SELECT before the first RETURNING: %q", got)
		}
		got = acrossRise([]string{"INSERT INTO s VALUES ('n')", "INSERT INTO s VALUES ('o') RETURNING entry_id - (SELECT count(*) FROM s), term"}, false)
		if !slices.Equal(got, []string{"1"}) {
			t.Fatalf("with a count of the transaction's own rows: %q", got)
		}
	})
}

// TestReturningRowNamedVersion: a shared stream without a key has no column version, so that name can mean the whole row.
func TestReturningRowNamedVersion(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE STREAM version (n int) WITH (writers = 'any')")
		var record any
		err := conn.QueryRow(t.Context(), "INSERT INTO version VALUES (7) RETURNING version").Scan(&record)
		row, _ := record.([]any)
		if err != nil || len(row) != 4 || row[0] != int64(1) || row[3] != int32(7) {
			t.Errorf("got the row %v, %v; want entry 1 with the value 7", row, err)
		}
	})
}

// RETURNING that waits for the append reads the snapshot of its own statement, even if the plan has run again since.
func TestReturningKeepsItsSnapshot(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, reader, "PREPARE p (float) AS INSERT INTO done VALUES (length(pg_sleep($1)::text)) RETURNING (SELECT count(*) FROM s), entry_id")
		defer execLater(t, writer, "INSERT INTO s VALUES (3)", "INSERT INTO s VALUES (4)")()
		if got, want := firstValues(t, reader, "EXECUTE p(1.5); EXECUTE p(1); EXECUTE p(0)"), "2 3 4"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// RETURNING that waits for the append gives the same values in a batch as in transactions of their own.
func TestReturningInBatch(t *testing.T) {
	const (
		table  = "CREATE TABLE t (id serial, v int UNIQUE)"
		keyed  = "CREATE STREAM t (v int) WITH (writers = 'any', key = 'v')"
		insert = "INSERT INTO t (v) VALUES ($1) "
		skips  = insert + "ON CONFLICT DO NOTHING "
	)
	for _, c := range []struct{ create, insert, value, want string }{
		{keyed, insert, "(SELECT count(*) FROM t)", "0 1 2 3"},
		{keyed, insert, "(SELECT sum(v) FROM t)", " 1 3 4"},
		{keyed, insert, "(SELECT count(*) FROM other)", "0 0 0 0"},
		{table, skips, "ARRAY(SELECT v FROM t ORDER BY v DESC)", "{} {1} {2,1}"},
		{table, skips, "(SELECT count(*) FROM t)", "0 1 2"},
		{table, "INSERT INTO t VALUES (nextval('t_id_seq'), currval('t_id_seq') * 10 + $1) ", "currval('t_id_seq') || ':' || lastval()", "1:1 2:2 3:3 4:4"},
	} {
		runCase(t, c.value, func(t *testing.T) {
			conn := serve(t, 1).connect(0)
			exec(t, conn, c.create, "CREATE STREAM other (v int)", "PREPARE p (int) AS "+c.insert+"RETURNING "+c.value+", entry_id")
			if got := firstValues(t, conn, "EXECUTE p(1); EXECUTE p(2); EXECUTE p(1); EXECUTE p(3)"); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// RETURNING shows the session as it was at its INSERT, whatever follows before the append.
func TestReturningBeforeOtherSettings(t *testing.T) {
	const zone = "to_char(appended_at, 'TZH')"
	for target, want := range map[string]string{
		"current_setting('app.name')":                       "anna",
		"timestamptz '2027-01-01 12:00Z'":                   "2027-01-01 12:00:00+00",
		zone + " || entry_id":                               "+001",
		"currval('t_id_seq') || ':' || nextval('t_id_seq')": "1:2",
		"clock_timestamp() < now() + interval '1s'":         "t",
		"(SELECT count(entry_id) FROM walle.read('t'))":     "0",
	} {
		runCase(t, target, func(t *testing.T) {
			conn := serve(t, 1).connect(0)
			exec(t, conn, "CREATE TABLE t (id serial)", "SET app.name = 'anna'", "SET TimeZone = 'UTC'")
			got := firstValues(t, conn, "INSERT INTO t DEFAULT VALUES RETURNING "+target+", entry_id; SET app.name = 'ben'; "+
				"SET TimeZone = 'Asia/Tokyo'; SELECT FROM pg_sleep(2) WHERE nextval('t_id_seq') < 0")
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// A target cannot be evaluated both at the INSERT and after the append.
func TestMixedReturning(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn, _ := tailScene(t)
		for _, target := range []string{
			"entry_id - (SELECT count(*) FROM done)",
			"(SELECT count(*) FROM s o WHERE o.entry_id < s.entry_id)",
			"version || current_setting('application_name')",
			"clock_timestamp() - appended_at",
			"s::text || current_user",
		} {
			_, err := conn.Exec(t.Context(), "INSERT INTO s VALUES (8) RETURNING "+target)
			wantError(t, target, err, "0A000")
		}
		if got := firstValues(t, conn, "INSERT INTO s VALUES (9) RETURNING entry_id, (SELECT count(*) FROM done)"); got != "3" {
			t.Errorf("got entry %s, want 3: a refused INSERT must append nothing", got)
		}
	})
}

// An INSERT in a batch differs from the one before it.
func TestReturningAfterOtherInsert(t *testing.T) {
	for batch, want := range map[string]string{
		"INSERT INTO t (v) VALUES (1) RETURNING setval('t_id_seq', 50), entry_id;" +
			"INSERT INTO t VALUES (7, 2) RETURNING currval('t_id_seq'), entry_id": "50 50",
		"INSERT INTO t (v) VALUES (1);" +
			"INSERT INTO t (v) SELECT k FROM tail('s', 1) LIMIT 1 RETURNING (SELECT count(*) - count(DISTINCT id) FROM t), entry_id": "0",
	} {
		runCase(t, batch, func(t *testing.T) {
			conn, _ := tailScene(t)
			exec(t, conn, "CREATE TABLE t (id serial, v int)")
			if got := firstValues(t, conn, batch); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// A later row of the batch may not fit the columns that a subquery of RETURNING was planned for.
func TestReturningBeforeWiderRow(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		admin, conn := s.connect(0), s.connect(0)
		exec(t, admin, "CREATE TABLE t (v int)")
		defer execLater(t, admin, "ALTER TABLE t ALTER COLUMN v TYPE bigint")()
		const sum = " RETURNING (SELECT sum(v) FROM t), entry_id;"
		got := firstValues(t, conn, "INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)"+sum+"SELECT FROM pg_sleep(2) WHERE random() < 0;"+
			"INSERT INTO t VALUES (30000000000); INSERT INTO t VALUES (4)"+sum)
		if want := "1 30000000003"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// firstValues runs statements in one batch, and lists the first value of each row.
func firstValues(t *testing.T, conn *pgx.Conn, statements string) string {
	results, err := conn.PgConn().Exec(t.Context(), statements).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	var values []string
	for _, r := range results {
		for _, row := range r.Rows {
			values = append(values, string(row[0]))
		}
	}
	return strings.Join(values, " ")
}
