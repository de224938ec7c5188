package pgfront_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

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
		ids + "tail('s')":                                                     {3, 4, 5},
		ids + "tail('s') WHERE k = 7":                                         {3, 4, 5},
		ids + "tail('s' || '')":                                               {3, 4, 5},
		ids + "tail('s', " + last + " + 1)":                                   {3, 4, 5},
		ids + "tail('s') WHERE entry_id > " + last:                            {3, 4, 5},
		ids + "unnest('{s}'::text[]) name, tail(name)":                        {3, 4, 5},
		"SELECT t.* FROM done, LATERAL (" + ids + "tail('s') LIMIT id + 2) t": {3, 4, 5},
		ids + last + " m, LATERAL (" + ids + "tail('s', max + 1) LIMIT 3) t":  {3, 4, 5},
		ids + "(SELECT (SELECT max(entry_id) + id FROM s) AS next FROM done) m, LATERAL (" + ids + "tail('s', next) LIMIT 3) t": {3, 4, 5},
		ids + "s UNION ALL " + ids + "tail('s')":                           {1, 2, 3, 4, 5},
		ids + "tail('s') UNION ALL " + ids + "s":                           {1, 2, 3, 4, 5},
		ids + "walle.read('s') WHERE k = 7 UNION ALL " + ids + "tail('s')": {1, 2, 3, 4, 5},
		ids + "s UNION ALL " + ids + "walle.read('s', (SELECT next_position FROM walle.read('s', keys => '{}')), continuous => true, wait => '9s', until => 5)": {1, 2, 3, 4, 5},
		ids + "walle.read('s', wait => '1s') WHERE k = 7 UNION ALL " + ids + "tail('s')":                                                                        {1, 2, 3, 4, 5},
		ids + "walle.read('s') WHERE k = 7 UNION ALL " + ids + "tail('s', " + last + " + 1)":                                                                    {1, 2, 3, 4, 5},
		ids + "walle.read('s') WHERE k = 7 UNION ALL " + ids + "tail('s') WHERE entry_id > " + last:                                                             {1, 2, 3, 4, 5},
		ids + "walle.read('s') WHERE k = 7 UNION ALL " + ids + "walle.read('s', " + last + ", continuous => true, wait => '9s', until => 5)":                    {1, 2, 3, 4, 5},
		ids + "s UNION ALL " + ids + "walle.read('s', '2') WHERE k = 7 UNION ALL " + ids + "tail('s', 5)":                                                       {1, 2, 3, 4, 5},
		ids + "s UNION ALL " + ids + "tail('s' || '')":                                                                                                          {1, 2, 3, 4, 5},
		ids + "s UNION ALL " + ids + "tail('s', " + last + " + 1)":                                                                                              {1, 2, 3, 4, 5},
		"SELECT " + last + " UNION ALL " + ids + "tail('s')":                                                                                                    {2, 3, 4, 5},
		ids + "s, (VALUES (1)) v UNION ALL " + ids + "(VALUES (1)) v, tail('s')":                                                                                {1, 2, 3, 4, 5},
		"SELECT (" + ids + "tail('s') LIMIT 1) UNION ALL " + ids + "tail('s', 4)":                                                                               {3, 4, 5},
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
		exec(t, writer, "TRIM STREAM s TO 5")
		exec(t, reader, "CLOSE c", "DECLARE c CURSOR FOR SELECT entry_id FROM tail('s', 5) WHERE (k IN (SELECT k * entry_id FROM s)) IS TRUE")
		wantFetched(t, reader, 5)
	})
}

// A statement has a snapshot for its tails even if it names no stream until it runs.
func TestTailWithComputedNameHasSnapshot(t *testing.T) {
	const (
		next   = "(SELECT entry_id FROM tail($1) LIMIT 1)"
		insert = "INSERT INTO done "
	)
	for _, query := range []string{
		"SELECT " + next,
		"SELECT max(" + next + ")",
		"SELECT * FROM unnest(ARRAY" + next + ")",
		insert + next + " RETURNING id",
		insert + "SELECT " + next + " RETURNING id",
		insert + "VALUES (" + next + ") RETURNING id",
		insert + "SELECT 3 WHERE EXISTS " + next + " RETURNING id",
		insert + "SELECT t.* FROM unnest(ARRAY[$1]) name, LATERAL (SELECT entry_id FROM tail(name) LIMIT 1) t RETURNING id",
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

// A tail that is opened for the rows of another one begins then, also within a subquery.
func TestTailForRowsOfTail(t *testing.T) {
	const (
		waited = " FROM (SELECT id FROM tail('done') LIMIT 1) d"
		next   = "(SELECT entry_id FROM tail('s') WHERE k > id LIMIT 1)"
		named  = "(SELECT entry_id FROM tail('s' || '') t(entry_id bigint, k int) WHERE k > id LIMIT 1)"
	)
	for _, inner := range []string{
		"SELECT t.*" + waited + ", LATERAL " + next + " t",
		"SELECT t.*" + waited + ", LATERAL " + named + " t",
		"SELECT " + next + waited,
		"SELECT (SELECT " + named + ")" + waited,
		"SELECT (SELECT count(*) FROM (SELECT k FROM s UNION ALL SELECT k FROM tail('s') WHERE entry_id <= 4) u WHERE k > id)" + waited,
		"SELECT t.*" + waited + ", unnest(ARRAY" + next + ") t",
		"SELECT t.*" + waited + ", LATERAL (VALUES (" + next + ")) t",
		"SELECT t.*" + waited + ", LATERAL (SELECT " + named + ") t",
		"SELECT t.* FROM (SELECT (SELECT id FROM tail('done') LIMIT 1)) d, LATERAL " + next + " t",
		"SELECT (SELECT entry_id FROM tail('s') WHERE k > id AND k >= (SELECT min(k) FROM s) LIMIT 1)" + waited,
		"SELECT 4" + waited + " WHERE " + next + " = 4",
	} {
		for _, form := range []string{"%s", "SELECT (%s)", "SELECT unnest(ARRAY(%s))", "INSERT INTO s VALUES ((%s)) RETURNING k"} {
			query := fmt.Sprintf(form, inner)
			runCase(t, query, func(t *testing.T) {
				writer, reader := tailScene(t)
				defer execLater(t, writer, "INSERT INTO s VALUES (7)", "INSERT INTO done VALUES (4)", "INSERT INTO s VALUES (7)")()
				var got int
				if err := reader.QueryRow(t.Context(), query).Scan(&got); err != nil || got != 4 {
					t.Errorf("got entry %d, want 4: %v", got, err)
				}
			})
		}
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
		"SELECT (SELECT id FROM tail('done', (SELECT max(entry_id) FROM done WHERE id = t.k)) LIMIT 1) FROM tail('s') t",
		"SELECT id FROM tail('s') t, LATERAL (SELECT id FROM tail('done', (SELECT max(entry_id) FROM done WHERE id = t.k)) LIMIT 1) d",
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

// The rows that a join had fetched when its memory ran out must not match a second time.
func TestLargeTableMatchesOnce(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, writer, "CREATE TABLE large (n bigint PRIMARY KEY)", "INSERT INTO large SELECT generate_series(1, 2000)")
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

		_, err = reader.Exec(t.Context(), "(SELECT n FROM walle.read('s') UNION ALL SELECT n FROM tail('s')) EXCEPT SELECT generate_series(10, 20000) LIMIT 1")
		wantError(t, "EXCEPT on a page and its tail", err, "53200")
		exec(t, reader, "SELECT n FROM walle.read('s', continuous => true, wait => '1s', max_bytes => 1) EXCEPT SELECT generate_series(10, 20000)")
		const never = "SELECT n FROM tail('s', 1) WHERE now() IS NULL"
		exec(t, reader, never+" EXCEPT SELECT generate_series(10, 20000)",
			never+" UNION ALL SELECT n FROM tail('s', 1) WHERE entry_id <= 1 EXCEPT SELECT generate_series(10, 20000)")
		exec(t, reader, "SELECT r.n FROM walle.read('s', continuous => true, wait => '1s', max_bytes => 1) r, (SELECT FROM tail('s', 1) LIMIT 1) t "+
			"EXCEPT SELECT generate_series(10, 20000)")

		exec(t, reader, "SET work_mem = '1MB'", "SET temp_file_limit = '1MB'")
		_, err = reader.Exec(t.Context(), "SELECT length(x) FROM tail('s', 1) JOIN "+
			"(SELECT g, repeat('x', 200) || g AS x FROM generate_series(1, 5500) g ORDER BY g DESC) z ON g = n LIMIT 1")
		wantError(t, "a sort that fails at its end", err, "53400")
	})
}

// The argument of a statement has no plan around it, in which to look for tails.
func TestTailInArgument(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, _ := tailScene(t)
		exec(t, writer, "TRIM STREAM s TO (SELECT s.entry_id FROM tail('s', 2) t LEFT JOIN s USING (entry_id) LIMIT 1)")
		eventually(t, writer, "2", "SELECT min(entry_id)::text FROM s")
	})
}

// Some statements with a tail have one row, and must end.
func TestTailEnds(t *testing.T) {
	const firstTwo = "(SELECT * FROM tail('s') LIMIT 2) t"
	doubled := "SELECT k FROM tail('s', 1)"
	levels := "WITH w0 AS (SELECT k FROM walle.read('s') LIMIT 1)"
	for i := range 40 {
		levels += fmt.Sprintf(", w%d AS (%[2]s UNION ALL %[2]s LIMIT 1)", i+1,
			fmt.Sprintf("(SELECT x.k FROM generate_series(1, 1) g, LATERAL (SELECT k + g k FROM w%d) x LIMIT 1)", i))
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
		{"an endless WITH query", "WITH RECURSIVE w(n) AS (SELECT max(k) FROM s UNION ALL SELECT n + 1 FROM w) " +
			"SELECT k + (SELECT n FROM w LIMIT 1) + (SELECT n FROM w OFFSET 1 LIMIT 1) FROM tail('s') LIMIT 1", "25"},
		{"an error that nobody reads", "WITH w AS (SELECT 6 / (2 - entry_id) AS n FROM s LIMIT 9) " +
			"SELECT (SELECT n + k FROM w LIMIT 1) + (SELECT n FROM w LIMIT 1) FROM tail('s') LIMIT 1", "20"},
		{"an effect in a branch that is not taken", "SELECT CASE WHEN k > 100 THEN (SELECT count(*) OVER " +
			"(ROWS length(set_config('application_name', 'x', false)) PRECEDING) FROM s LIMIT 1) " +
			"ELSE length(current_setting('application_name')) END FROM tail('s') LIMIT 1", "0"},
		{"one state of a WITH query", "WITH w AS (SELECT * FROM s) " +
			"SELECT (SELECT max(entry_id) + t.k FROM w) + (SELECT count(*) FROM w) FROM tail('s') t LIMIT 1", "14"},
		{"a join after the end", "SELECT count(*) FROM (SELECT max(entry_id) FROM " + firstTwo + ") w JOIN s ON entry_id <= max", "4"},
		{"the same with the tail on the right", "SELECT count(*) FROM s JOIN (SELECT max(entry_id) FROM " + firstTwo + ") w ON entry_id <= max", "4"},
		{"a summary before the tail", "SELECT n FROM (SELECT count(*) n FROM s) old, (SELECT max(k) FROM " + firstTwo + ") w", "2"},
		{"a count after a wait", "SELECT (SELECT count(*) FROM s) >= 4 FROM tail('s', 4) LIMIT 1", "true"},
		{"a comparison after the end", "SELECT n > (SELECT count(*) - 3 FROM s) AND n < (SELECT count(*) FROM s) FROM (SELECT count(*) n FROM " + firstTwo + ") w", "true"},
		{"an aggregate after a wait", "SELECT sum(k + (SELECT count(*) FROM s)) FROM tail('s', 4) WHERE entry_id <= 4", "13"},
		{"an outer join after the end", "SELECT max(k) FROM (SELECT max(entry_id) FROM " + firstTwo + ") w LEFT JOIN s ON entry_id = max", "9"},
		{"IN after the end", "SELECT count(*) FROM (SELECT k FROM " + firstTwo + " GROUP BY k HAVING max(k) IN (SELECT k FROM s)) g", "2"},
		{"new keys in an aggregate", "SELECT count(*) FILTER (WHERE k NOT IN (SELECT k FROM s)) FROM " + firstTwo, "2"},
		{"a tail in a branch that is not taken", "SELECT CASE WHEN k > 100 THEN " +
			"(SELECT max(k + (SELECT id FROM tail('done') LIMIT 1)) FROM s) ELSE k END FROM tail('s') LIMIT 1", "8"},
		{"WITH queries that double", levels + " SELECT (SELECT k FROM w40 LIMIT 1)", "47"},
		{"a page and its tail after a wait", "SELECT count(n) FROM (SELECT count(*) FROM tail('s', 1) WHERE entry_id <= 3 UNION ALL " +
			"SELECT k FROM walle.read('s') UNION ALL SELECT k FROM tail('s') WHERE entry_id <= 4) u(n)", "5"},
		{"a history and a named tail after a wait", "SELECT sum(n) FROM (SELECT count(*) FROM tail('done', 1), pg_sleep(entry_id * 1.5) WHERE entry_id <= 1 " +
			"UNION ALL SELECT sum(k) FROM s UNION ALL SELECT sum(k) FROM tail('s' || '') t(entry_id bigint, k int) WHERE entry_id <= 4) u(n)", "32"},
		{"a page that no tail continues", "SELECT k FROM walle.read('s', (SELECT max(entry_id) FROM s), wait => '3s') " +
			"UNION ALL SELECT id FROM tail('done') LIMIT 1", "8"},
		{"the same beside a named tail", "SELECT k FROM walle.read('s', (SELECT max(entry_id) FROM s), wait => '3s') " +
			"UNION ALL SELECT id FROM tail('done' || '') t(id bigint) LIMIT 1", "8"},
		{"a page that says where its tail begins", "SELECT t.k FROM walle.read('s', (SELECT max(entry_id) FROM s), wait => '3s') p, " +
			"tail('s', coalesce(p.entry_id, 9)) t LIMIT 1", "8"},
		{"a page and its tail in a subquery", "SELECT count(k) FROM (SELECT length(pg_sleep(3)::text) UNION ALL SELECT k FROM walle.read('s') UNION ALL " +
			"SELECT (SELECT k FROM tail('s') LIMIT 1) UNION ALL SELECT id FROM tail('done', 1) WHERE entry_id <= 1) u(k)", "5"},
		{"a page that a tail follows", "WITH p AS (SELECT * FROM walle.read('s', (SELECT max(entry_id) FROM s), wait => '3s')) SELECT sum(k) FROM " +
			"(SELECT k FROM p UNION ALL (SELECT k FROM tail('s', (SELECT max(entry_id) + 1 FROM p)) LIMIT 1)) u", "17"},
		{"a page with a later tail", "SELECT k FROM walle.read('s', (SELECT max(entry_id) FROM s), wait => '3s') " +
			"UNION ALL SELECT k FROM tail('s', (SELECT id + 3 FROM done)) LIMIT 1", "8"},
		{"a late page that starts a tail", "SELECT t.k FROM pg_sleep(1.5), walle.read('s', (SELECT max(entry_id) FROM s) + length(pg_sleep::text)) p, " +
			"tail('s', coalesce(p.entry_id, 9)) t LIMIT 1", "8"},
		{"a key that doubles", "SELECT k FROM (" + doubled + ") t WHERE k NOT IN (SELECT k + 1 FROM s) LIMIT 1", "7"},
		{"a side with an effect", "SELECT n FROM tail('s'), (SELECT max(length(set_config('application_name', " +
			"current_setting('application_name') || 'x', false))) n FROM s) side LIMIT 1", "2"},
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
		exec(t, reader, "EXPLAIN ANALYZE SELECT FROM tail('s') t LEFT JOIN s USING (k) WHERE s.entry_id IS NULL LIMIT 1")
	})
}

// A join sees the rows of its own transaction, and a summary of the followed stream stays as it was at the start.
func TestJoinedWithTail(t *testing.T) {
	for query, want := range map[string][]int{
		"SELECT id FROM tail('s') t JOIN done ON id = k":                                                                 {9},
		"SELECT k FROM tail('s') t JOIN (SELECT max(k) FROM s) old ON k > max":                                           {8, 9},
		"SELECT k FROM tail('s') WHERE k > (SELECT max(k) FROM s)":                                                       {8, 9},
		"SELECT t.k FROM tail('s') t JOIN s ON t.entry_id > s.entry_id WHERE s.entry_id = (SELECT max(entry_id) FROM s)": {8, 9},
		"SELECT k FROM tail('s') WHERE k > ALL (SELECT k FROM s)":                                                        {8, 9},
		"SELECT k FROM tail('s') WHERE k <> ALL (ARRAY(SELECT k FROM s))":                                                {8, 9},
		"SELECT k FROM tail('s') WHERE k NOT IN (SELECT k FROM s ORDER BY k)":                                            {8, 9},
		"SELECT k FROM tail('s') WHERE k NOT IN (SELECT k FROM s ORDER BY entry_id DESC)":                                {8, 9},
		"SELECT k FROM tail('s') WHERE k NOT IN (SELECT k FROM s UNION ALL SELECT id FROM done)":                         {8},
		"SELECT k FROM tail('s') WHERE k::bigint NOT IN (SELECT k FROM s)":                                               {8, 9},
		"SELECT k FROM tail('s') WHERE k NOT IN (SELECT k::bigint FROM s)":                                               {8, 9},
		"SELECT k FROM tail('s') WHERE k NOT IN (SELECT k FROM s)":                                                       {8, 9},
		"SELECT k FROM tail('s') WHERE k NOT IN (SELECT DISTINCT k FROM s)":                                              {8, 9},
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, reader, "BEGIN", "INSERT INTO done VALUES (9)", "DECLARE c CURSOR FOR "+query)
			exec(t, writer, "INSERT INTO s VALUES (8), (9)")
			wantFetched(t, reader, want...)
		})
	}
}

// What reads the followed stream once sees the snapshot: neither the tail's first entries, nor a later trim.
func TestReadOnceBesideTail(t *testing.T) {
	const unmatched = " USING (k) WHERE old.k IS NULL"
	for _, query := range []string{
		"SELECT k FROM %s WHERE k > (SELECT max(k) FROM s)",
		"SELECT k FROM %s WHERE k > ALL (SELECT k FROM s)",
		"SELECT k FROM %s WHERE k NOT IN (SELECT k FROM s)",
		"SELECT k FROM %s WHERE (k, 0) > (SELECT max(k), 0 FROM s)",
		"SELECT k FROM %s WHERE EXISTS (SELECT FROM done WHERE id + t.k > 1 + (SELECT max(k) FROM s))",
		"SELECT CASE WHEN k > (SELECT max(k) FROM s) THEN k END FROM %s",
		"SELECT k + 7 - old FROM %s, unnest(ARRAY(SELECT max(k) FROM s)) old",
		"SELECT k FROM %s WHERE k NOT IN (SELECT k FROM s WHERE appended_at > clock_timestamp() - interval '1 day')",
		"SELECT k FROM %s WHERE k > (SELECT max(k) FROM s WHERE appended_at > clock_timestamp() - interval '1 day')",
		"WITH old AS (SELECT max(k) n FROM s) SELECT k FROM %s " +
			"WHERE EXISTS (SELECT FROM old WHERE k > n) OR EXISTS (SELECT FROM old WHERE k < -n)",
		"SELECT k FROM generate_series(7, 9) k JOIN %s USING (k) WHERE k NOT IN (SELECT k FROM s)",
		"SELECT k FROM %s JOIN (SELECT max(k) FROM s) old ON k > max",
		"SELECT k FROM %s LEFT JOIN s old" + unmatched,
		"SELECT k FROM s old RIGHT JOIN %s" + unmatched,
		"SELECT k FROM %s LEFT JOIN (SELECT DISTINCT k FROM s) old" + unmatched,
		"SELECT k FROM %s LEFT JOIN (SELECT k FROM s ORDER BY k) old" + unmatched,
		"SELECT k FROM %s LEFT JOIN (SELECT 0 AS k UNION ALL SELECT k FROM s) old" + unmatched,
		"WITH old AS (SELECT max(k) FROM s) SELECT k FROM %s, old a, old b WHERE k > a.max AND k > b.max",
		"SELECT k FROM done, LATERAL (SELECT k FROM %s EXCEPT SELECT k FROM s LIMIT id + 1) unseen",
	} {
		for _, tail := range []string{"tail('s') t", "tail('s' || '') t(k int)"} {
			query := fmt.Sprintf(query, tail)
			runCase(t, "cursor: "+query, func(t *testing.T) {
				writer, reader := tailScene(t)
				exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
				exec(t, writer, "INSERT INTO s VALUES (8)")
				defer execLater(t, writer, "INSERT INTO s VALUES (9)")()
				wantFetched(t, reader, 8, 9)
			})
			runCase(t, "trim: "+query, func(t *testing.T) {
				if got, err := firstRowAfterTrim(t, query); got != 8 || err != nil {
					t.Errorf("the first row is %d, want 8: %v", got, err)
				}
			})
		}
	}
}

// A tail that has got an entry must not start again at a later snapshot.
func TestOvertakenTailIsNotRepeated(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		got, err := firstRowAfterTrim(t, "SELECT k FROM tail('s', (SELECT id + 8 FROM tail('done', 1) LIMIT 1)) UNION ALL "+
			"SELECT (SELECT min(k) FROM s WHERE k > n) FROM (SELECT length(pg_sleep(18)::text) AS n) late")
		if pg, ok := errors.AsType[*pgconn.PgError](err); !ok || pg.Code != "22023" {
			t.Errorf("the first row is %d, want the error for trimmed entries: %v", got, err)
		}
	})
}

// firstRowAfterTrim runs a tail, whose stream gets 8 and 9 once a trim has erased all earlier entries.
func firstRowAfterTrim(t *testing.T, query string) (first int, err error) {
	writer, reader := tailScene(t)
	exec(t, reader, "SET statement_timeout = '1h'")
	defer execLater(t, writer, "TRIM STREAM s TO 3", fmt.Sprintf("SELECT pg_sleep(%v)", enginetest.Grace.Seconds()+5),
		"INSERT INTO s VALUES (8)", "INSERT INTO s VALUES (9)")()
	err = reader.QueryRow(t.Context(), "SELECT * FROM ("+query+") q LIMIT 1").Scan(&first)
	return first, err
}

// A condition that asks for earlier entries gets them or a warning, even with strict. Other conditions get neither.
func TestLateTail(t *testing.T) {
	const earlier, warned, quiet = "earlier", "warned", "quiet"
	for from, want := range map[string]string{
		"tail('s') t WHERE entry_id > (SELECT max(id) FROM done)":                                       earlier,
		"tail('s') t JOIN done ON id = 1 WHERE t.entry_id > (SELECT 1)":                                 earlier,
		"(SELECT * FROM tail('s')) t WHERE entry_id > (SELECT -1) OFFSET 1":                             earlier,
		"tail('s') t JOIN done ON t.entry_id > id":                                                      warned,
		"tail('s') t WHERE EXISTS (SELECT FROM done WHERE id < t.entry_id)":                             warned,
		"tail('s') t JOIN s mark ON mark.version = 1 AND t.entry_id > mark.entry_id":                    warned,
		"tail('s') t WHERE EXISTS (SELECT FROM s WHERE version = 1 AND entry_id < t.entry_id)":          warned,
		"tail('s' || '') t(entry_id bigint, k int) JOIN done ON id + 6 = k AND t.entry_id > id":         warned,
		"tail('s') t JOIN s mark ON mark.k = t.k AND t.entry_id > mark.k - 6":                           warned,
		"tail('s') t JOIN s mark ON mark.k = t.k AND mark.entry_id = 2 AND t.entry_id >= mark.entry_id": warned,
		"tail('s') t WHERE EXISTS (SELECT FROM s WHERE k = t.k AND t.entry_id > k - 6)":                 warned,
		"tail('s') t WHERE entry_id NOT IN (SELECT id FROM done)":                                       warned,
		"tail('s') t JOIN s mark ON t.entry_id > mark.entry_id AND t.entry_id <= mark.entry_id + 1":     warned,
		"tail('s') t WHERE entry_id >= -9223372036854775808":                                            warned,
		"tail('s') t WHERE entry_id = 2 OR k = 7":                                                       warned,
		"tail('s') t WHERE entry_id IN (2, 3) OR k = 7":                                                 warned,
		"tail('s') t WHERE k = 7 AND version > 1":                                                       warned,
		"tail('s') t WHERE appended_at > (SELECT '1999-01-01'::timestamptz)":                            warned,
		"(SELECT * FROM tail('s') LIMIT 5) t WHERE entry_id > 1":                                        warned,
		"(SELECT entry_id, entry_id + 1 AS next FROM tail('s')) t WHERE next > 2":                       warned,
		"(WITH w AS (SELECT * FROM tail('s')) SELECT * FROM w WHERE entry_id > 1) t":                    warned,
		"(SELECT * FROM tail('s') UNION ALL SELECT * FROM tail('s', 9)) t WHERE entry_id > 1":           warned,
		"(SELECT * FROM s UNION ALL SELECT * FROM tail('s')) t WHERE entry_id > 2":                      quiet,
		"tail('s') t WHERE entry_id % 2 = 1 AND k = 7":                                                  quiet,
		"tail('s') t WHERE appended_at < '2999-01-01' AND version = entry_id":                           quiet,
		"tail('s') t JOIN done ON k > id AND done.entry_id + k > 0":                                     quiet,
		"tail('s', 3) t JOIN done ON t.entry_id > id":                                                   quiet,
	} {
		runCase(t, from, func(t *testing.T) {
			var hazards []string
			writer, reader := tailScene(t, notingHazards(&hazards))
			exec(t, reader, "SET strict = on", "BEGIN", "DECLARE c CURSOR FOR SELECT t.entry_id FROM "+from)
			exec(t, writer, "INSERT INTO s VALUES (7)")
			if want == earlier {
				wantFetched(t, reader, 2, 3)
			} else {
				wantFetched(t, reader, 3)
			}
			if slices.Contains(hazards, "late_tail") != (want == warned) {
				t.Errorf("the hazards are %q", hazards)
			}
		})
	}
}
