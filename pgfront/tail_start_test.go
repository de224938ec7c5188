package pgfront_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
)

// wantFetched demands all rows that the cursor c has now, in any order.
func wantFetched(t *testing.T, conn *pgx.Conn, want ...int) {
	t.Helper()
	rows, _ := conn.Query(t.Context(), fmt.Sprintf("FETCH %d FROM c", len(want)), pgx.QueryExecModeSimpleProtocol)
	got, err := pgx.CollectRows(rows, pgx.RowTo[int])
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("fetched %d, want %d: %v", got, want, err)
	}
}

// execLater runs statements in the background, each after a second of simulated time.
func execLater(t *testing.T, conn *pgx.Conn, statements ...string) (wait func()) {
	var running sync.WaitGroup
	running.Go(func() {
		for _, sql := range statements {
			time.Sleep(time.Second)
			if _, err := conn.Exec(t.Context(), sql); err != nil {
				t.Error(err)
			}
		}
	})
	return running.Wait
}

// tailScene has a stream s with the entries 1 and 2. Its reader is on a node without a replica.
func tailScene(t *testing.T, options ...func(*pgx.ConnConfig)) (writer, reader *pgx.Conn) {
	s := serve(t, 2)
	writer, reader = s.connect(0), s.connect(1, options...)
	exec(t, writer, "CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', expiring_keys, members = '{n1}')",
		"INSERT INTO s VALUES (7), (7)", "CREATE TABLE done (id bigint)", "INSERT INTO done VALUES (1)")
	exec(t, reader, "SET statement_timeout = '5s'")
	return writer, reader
}

// Entries that are appended between a statement's snapshot and its first row must come once.
func TestTailBeginsAtSnapshot(t *testing.T) {
	const ids, last = "SELECT entry_id FROM ", "(SELECT max(entry_id) FROM s)"
	for query, want := range map[string][]int{
		ids + "tail('s')":                                                        {3, 4, 5},
		ids + "tail('s') WHERE k = 7":                                            {3, 4, 5},
		ids + "tail('s' || '')":                                                  {3, 4, 5},
		ids + "tail('s', " + last + " + 1)":                                      {3, 4, 5},
		ids + "tail('s') WHERE entry_id > " + last:                               {3, 4, 5},
		ids + "unnest('{s}'::text[]) name, tail(name)":                           {3, 4, 5},
		"SELECT t.* FROM done, LATERAL (" + ids + "tail('s', id + 2) LIMIT 3) t": {3, 4, 5},
		ids + last + " m, LATERAL (" + ids + "tail('s', max + 1) LIMIT 3) t":     {3, 4, 5},
		ids + "(SELECT (SELECT max(entry_id) + id FROM s) AS next FROM done) m, LATERAL (" + ids + "tail('s', next) LIMIT 3) t": {3, 4, 5},
		ids + "s UNION ALL " + ids + "tail('s')": {1, 2, 3, 4, 5},
		ids + "tail('s') UNION ALL " + ids + "s": {1, 2, 3, 4, 5},
		ids + "s UNION ALL " + ids + "walle.read('s', " + last + ", continuous => true, wait => '9s', until => 5)": {1, 2, 3, 4, 5},
		ids + "s UNION ALL " + ids + "tail('s' || '')":                                                             {1, 2, 3, 4, 5},
		ids + "s UNION ALL " + ids + "tail('s', " + last + " + 1)":                                                 {1, 2, 3, 4, 5},
		"SELECT " + last + " UNION ALL " + ids + "tail('s')":                                                       {2, 3, 4, 5},
		ids + "s, (VALUES (1)) v UNION ALL " + ids + "(VALUES (1)) v, tail('s')":                                   {1, 2, 3, 4, 5},
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			exec(t, writer, "INSERT INTO s VALUES (7), (7)")
			wantFetched(t, reader, want[:len(want)-1]...)
			exec(t, writer, "INSERT INTO s VALUES (7)")
			wantFetched(t, reader, 5)
		})
	}
}

// A tail continues what its transaction has seen of the stream, and does not fix that by itself.
func TestTailInRepeatableRead(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, reader, "BEGIN ISOLATION LEVEL REPEATABLE READ", "DECLARE c CURSOR FOR SELECT entry_id FROM tail('s')")
		exec(t, writer, "INSERT INTO s VALUES (7)")
		wantFetched(t, reader, 3)
		eventually(t, reader, "3", "SELECT max(entry_id)::text FROM s")
		exec(t, writer, "INSERT INTO s VALUES (7), (7)")
		exec(t, reader, "CLOSE c", "DECLARE c CURSOR FOR SELECT entry_id FROM tail('s')")
		wantFetched(t, reader, 4, 5)
	})
}

// A statement has a snapshot for its tails even if it names no stream until it runs.
func TestTailWithComputedNameHasSnapshot(t *testing.T) {
	const (
		next   = "(SELECT entry_id FROM tail($1) LIMIT 1)"
		insert = "INSERT INTO done "
	)
	for _, query := range []string{
		"SELECT * FROM " + next + " t",
		insert + next + " RETURNING id",
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			wantThird := func() {
				defer execLater(t, writer, "INSERT INTO s VALUES (7)")()
				var got int
				if err := reader.QueryRow(t.Context(), query, "s").Scan(&got); err != nil || got != 3 {
					t.Errorf("got entry %d, want 3: %v", got, err)
				}
			}
			exec(t, reader, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT count(*) FROM s")
			wantThird()
			wantThird() // still continues the transaction's snapshot
		})
	}
}

// What is read for the rows of a tail must keep up with them, also beside a history, and long after a trim.
func TestBesideTailIsPresent(t *testing.T) {
	for _, query := range []string{
		"SELECT (SELECT id FROM done WHERE id = t.k) FROM tail('s') t",
		"SELECT id FROM tail('s') t, LATERAL (SELECT id FROM done WHERE id = t.k) d",
		"SELECT id FROM tail('s') t JOIN done ON id = k",
		"SELECT id FROM done JOIN tail('s') t ON id = k WHERE t.entry_id <= 4",
		"SELECT id FROM done RIGHT JOIN tail('s') t ON id >= k AND id < k + 1",
		"SELECT b.id FROM tail('s') t LEFT JOIN done a ON a.id = k LEFT JOIN done b ON b.id = a.id",
		"SELECT id FROM tail('s') t JOIN (SELECT id, count(*) FROM done GROUP BY id) d ON id = k",
		"SELECT id FROM tail('s') t, (SELECT id FROM done ORDER BY entry_id DESC LIMIT 1) latest",
		"SELECT n FROM tail('s') t JOIN (SELECT n FROM generate_series(1, 9) n WHERE n IN (SELECT id FROM done)) d ON n = k",
		"SELECT k FROM tail('s') t WHERE k IN (SELECT id FROM done)",
		"SELECT k FROM tail('s') t WHERE k - 1 NOT IN (SELECT max(id) FROM done)",
		"SELECT s.k FROM tail('s') t JOIN s USING (entry_id)",
		"WITH w AS (SELECT * FROM s) SELECT b.k FROM tail('s') t JOIN w a USING (entry_id) JOIN w b USING (entry_id)",
		"SELECT id FROM s JOIN done ON id = s.k JOIN tail('s') t ON t.entry_id = s.entry_id",
		"SELECT old.k FROM tail('s') t JOIN (SELECT entry_id, k FROM s UNION ALL SELECT 0, 0) old ON old.entry_id = t.entry_id",
		"SELECT id FROM done WHERE id < 0 UNION ALL SELECT (SELECT id FROM done WHERE id = t.k) FROM tail('s') t",
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			for id := 2; id <= 3; id++ {
				exec(t, writer, fmt.Sprintf("INSERT INTO done VALUES (%d)", id), fmt.Sprintf("INSERT INTO s VALUES (%d)", id))
				wantFetched(t, reader, id)
				exec(t, writer, fmt.Sprintf("TRIM STREAM done TO %d", id+1), fmt.Sprintf("TRIM STREAM s TO %d", id+2))
				time.Sleep(enginetest.Grace + 2*time.Second)
			}
		})
	}
}

// Kept rows must neither miss a new row of their table nor get an old one twice, however many entries the tail has seen.
func TestKeptRowsKeepUp(t *testing.T) {
	const history = 3000 // makes a subquery hash its table
	for _, query := range []string{
		"SELECT id FROM tail('s', 3) t JOIN done ON id = k",
		"SELECT k FROM tail('s', 3) t WHERE k IN (SELECT id FROM done)",
		"SELECT k FROM tail('s', 3) t WHERE EXISTS (SELECT FROM done WHERE id = k)",
		"SELECT (SELECT id FROM done WHERE id = k) FROM tail('s', 3) t",
		"SELECT id FROM tail('s', 3) t, LATERAL (SELECT id FROM done WHERE id = k) d",
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, writer, fmt.Sprintf("INSERT INTO s SELECT 1 FROM generate_series(1, %d)", history))
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			wantFetched(t, reader, slices.Repeat([]int{1}, history)...)
			for id := 2; id <= 4; id++ {
				exec(t, writer, fmt.Sprintf("INSERT INTO done VALUES (%d)", id), fmt.Sprintf("INSERT INTO s VALUES (%d), (%d)", id-1, id))
				wantFetched(t, reader, id-1, id)
			}
		})
	}
}

// EXISTS tells the scan of a joined table which keys to read. That list must grow, even if the table stays the same.
func TestListedKeysKeepUp(t *testing.T) {
	for _, query := range []string{
		"SELECT n FROM tail('s') t JOIN known ON n = k WHERE EXISTS (SELECT FROM done WHERE id = n)",
		"SELECT n FROM tail('s') t JOIN known ON n = k WHERE EXISTS (SELECT FROM done WHERE id = known.entry_id AND id >= k)",
		"SELECT k FROM tail('s') t WHERE k IN (SELECT n FROM known WHERE EXISTS (SELECT FROM done WHERE id = n))",
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, writer, "CREATE TABLE known (n bigint PRIMARY KEY)", "INSERT INTO known SELECT generate_series(1, 3000)")
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			exec(t, writer, "INSERT INTO s SELECT generate_series(5, 3000)") // so many that the join stops looking rows up
			for id := 2; id <= 4; id++ {
				exec(t, writer, fmt.Sprintf("INSERT INTO done VALUES (%d)", id), fmt.Sprintf("INSERT INTO s VALUES (%d)", id))
				wantFetched(t, reader, id)
			}
		})
	}
}

// A table that exceeds work_mem, at once or later, is looked up for each entry.
func TestLargeTableBesideTail(t *testing.T) {
	for _, query := range []string{
		"SELECT n FROM tail('s') t JOIN large ON n = k",
		"SELECT n FROM large RIGHT JOIN tail('s') t ON k = n",
		"SELECT n FROM tail('s') t JOIN large ON n = k JOIN done ON id = n % 1 + 1",
		"SELECT n FROM tail('s') t JOIN (SELECT n FROM large UNION ALL SELECT 0) united ON n = k",
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, writer, "CREATE TABLE large (n bigint PRIMARY KEY)")
			exec(t, reader, "SET work_mem = '64kB'", "BEGIN", "DECLARE c CURSOR FOR "+query)
			first := 1
			for _, last := range []int{10, 5000, 5001, 5002} {
				exec(t, writer, fmt.Sprintf("INSERT INTO large SELECT generate_series(%d, %d)", first, last),
					fmt.Sprintf("INSERT INTO s VALUES (1), (%d)", last))
				wantFetched(t, reader, 1, last)
				first = last + 1
			}
		})
	}
}

// A few entries look their rows up by an index. A join reads the whole table only once that has become cheaper.
func TestFewEntriesLookUpTheirRows(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, writer, "CREATE TABLE large (n bigint PRIMARY KEY)", "INSERT INTO large SELECT generate_series(1, 2000)")
		rows, _ := reader.Query(t.Context(), "EXPLAIN ANALYZE SELECT n FROM walle.read('s') LEFT JOIN large ON n = k")
		plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
		readsTwo := func(line string) bool { return strings.TrimSpace(line) == "Entries Read: 2" }
		if err != nil || !slices.ContainsFunc(plan, readsTwo) {
			t.Errorf("a page of two entries has the plan %q: %v", plan, err)
		}

		exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR SELECT n FROM tail('s') t JOIN large ON n = k")
		for n := 2001; n <= 2030; n++ {
			exec(t, writer, fmt.Sprintf("INSERT INTO large VALUES (%d)", n), fmt.Sprintf("INSERT INTO s VALUES (1), (0), (%d)", n))
			wantFetched(t, reader, 1, n)
		}
	})
}

// A look-up that reads many entries for one row must not be repeated for each entry, since reading all of them once is cheaper.
func TestCostlyLookUpsEnd(t *testing.T) {
	for _, joined := range []string{"(SELECT k, count(*) FROM long GROUP BY k)", "(SELECT k FROM long WHERE n = 1)"} {
		runCase(t, joined, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, writer, "CREATE STREAM long (k int, n int) WITH (writers = 'any', key = 'k')",
				"INSERT INTO long SELECT 7, generate_series(1, 2000)", "INSERT INTO s SELECT 7 FROM generate_series(1, 8)")
			rows, _ := reader.Query(t.Context(), "EXPLAIN ANALYZE SELECT FROM tail('s', 1) JOIN "+joined+" j USING (k) LIMIT 10")
			plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
			readsTwice := func(line string) bool { return strings.TrimSpace(line) == "Entries Read: 4000" }
			if err != nil || !slices.ContainsFunc(plan, readsTwice) {
				t.Errorf("ten entries have the plan %q, want one look-up and one scan: %v", plan, err)
			}
		})
	}
}

// The rows that a join had fetched when its memory ran out must not match a second time.
func TestLargeTableMatchesOnce(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, writer, "CREATE TABLE large (n bigint)", "INSERT INTO large SELECT generate_series(1, 2000)")
		exec(t, reader, "SET work_mem = '64kB'")
		for k := 100; k < 2000; k += 100 {
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR SELECT n FROM tail('s') t JOIN large ON n = k")
			exec(t, writer, fmt.Sprintf("INSERT INTO s VALUES (%d), (2000)", k))
			wantFetched(t, reader, k, 2000)
			exec(t, reader, "ROLLBACK")
		}
	})
}

// A set operation that exceeds work_mem sorts both sides, which would wait for ever for the end of a tail.
func TestLargeSetBesideTail(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		reader := servePressed(t).other // its node has temporary files
		exec(t, reader, "SET work_mem = '64kB'", "SET statement_timeout = '5s'")
		_, err := reader.Exec(t.Context(), "SELECT n FROM tail('s', 1) EXCEPT SELECT generate_series(10, 20000) LIMIT 1")
		wantError(t, "EXCEPT", err, "53200")

		exec(t, reader, "SELECT n FROM tail('s', 1) WHERE entry_id <= 1 EXCEPT SELECT generate_series(10, 20000)")

		exec(t, reader, "SET work_mem = '1MB'", "SET temp_file_limit = '1MB'")
		_, err = reader.Exec(t.Context(), "SELECT length(x) FROM tail('s', 1) JOIN "+
			"(SELECT g, repeat('x', 200) || g AS x FROM generate_series(1, 5500) g ORDER BY g DESC) z ON g = n LIMIT 1")
		wantError(t, "a sort that fails at its end", err, "53400")
	})
}

// Some statements with a tail have one row, and must end.
func TestTailEnds(t *testing.T) {
	const firstTwo = "(SELECT * FROM tail('s') LIMIT 2) t"
	doubled := "SELECT k FROM tail('s', 1)"
	for range 40 {
		doubled = "SELECT unnest(ARRAY[k, k]) AS k FROM (" + doubled + ") t"
	}
	for _, c := range []struct{ name, query, want string }{
		{"a limited branch", "SELECT count(*) FROM ((SELECT k + 1 FROM tail('s', 1) LIMIT 3) UNION ALL SELECT 5) u", "4"},
		{"a limited set", "SELECT count(*) FROM ((SELECT unnest(ARRAY[k]) FROM tail('s', 1) LIMIT 3) UNION ALL SELECT 5) u", "4"},
		{"a limited join", "SELECT count(*) FROM ((SELECT k FROM tail('s', 1), done LIMIT 3) UNION ALL SELECT 5) u", "4"},
		{"a limited LATERAL", "SELECT count(*) FROM ((SELECT n FROM tail('s', 1), abs(k) n LIMIT 3) UNION ALL SELECT 5) u", "4"},
		{"a limited DISTINCT", "SELECT count(*) FROM ((SELECT DISTINCT k FROM tail('s', 1) LIMIT 2) UNION ALL SELECT 5) u", "3"},
		{"a limited union", "SELECT count(*) FROM ((SELECT k FROM tail('s') UNION ALL SELECT 1 LIMIT 2) UNION ALL SELECT 5) u", "3"},
		{"a limited WITH", "WITH w AS (SELECT k FROM tail('s')) SELECT count(*) FROM ((TABLE w LIMIT 1) UNION ALL (TABLE w LIMIT 2)) u", "3"},
		{"a join after the end", "SELECT count(*) FROM (SELECT max(entry_id) FROM " + firstTwo + ") w JOIN s ON entry_id <= max", "4"},
		{"the same with the tail on the right", "SELECT count(*) FROM s JOIN (SELECT max(entry_id) FROM " + firstTwo + ") w ON entry_id <= max", "4"},
		{"a count after a wait", "SELECT n FROM (SELECT FROM tail('s', 3) OFFSET 1 LIMIT 1) t, (SELECT count(*) n FROM s) c", "4"},
		{"an outer join after the end", "SELECT max(k) FROM (SELECT max(entry_id) FROM " + firstTwo + ") w LEFT JOIN s ON entry_id = max", "9"},
		{"IN after the end", "SELECT count(*) FROM (SELECT k FROM " + firstTwo + " GROUP BY k HAVING max(k) IN (SELECT k FROM s)) g", "2"},
		{"a key that doubles", "SELECT k FROM (" + doubled + ") t WHERE k IN (SELECT k FROM s) LIMIT 1", "7"},
	} {
		runCase(t, c.name, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, reader, "SET application_name = ''")
			defer execLater(t, writer, "INSERT INTO s VALUES (8)", "INSERT INTO s VALUES (9)")()
			var got string
			if err := reader.QueryRow(t.Context(), "SELECT n::text FROM ("+c.query+") q(n)").Scan(&got); got != c.want {
				t.Errorf("got %q, want %s: %v", got, c.want, err)
			}
		})
	}
}

// EXPLAIN ANALYZE runs a tail's join as the statement itself would.
func TestExplainBesideTail(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		defer execLater(t, writer, "INSERT INTO done VALUES (7)", "INSERT INTO s VALUES (7)", "INSERT INTO s VALUES (8)")()
		exec(t, reader, "EXPLAIN ANALYZE SELECT FROM tail('s', 1) JOIN done ON id = k LIMIT 1") // or it times out
		exec(t, reader, "EXPLAIN ANALYZE SELECT FROM tail('s') t LEFT JOIN s ON s.k = t.k AND s.entry_id < t.entry_id WHERE s.k IS NULL LIMIT 1")
	})
}

// A tail that has got an entry must not start again at a later snapshot.
func TestOvertakenTailIsNotRepeated(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, reader, "SET statement_timeout = '1h'")
		defer execLater(t, writer, "TRIM STREAM s TO 3", "INSERT INTO done VALUES (2)")()
		_, err := reader.Exec(t.Context(), "SELECT (SELECT min(k) FROM s WHERE k > n) "+
			"FROM (SELECT length(pg_sleep(18)::text) AS n) late UNION ALL SELECT id FROM tail('done') LIMIT 1")
		wantError(t, "a history that a trim has erased", err, "22023")
	})
}
