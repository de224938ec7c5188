package pgfront_test

import (
	"fmt"
	"slices"
	"testing"
)

// A query for keys that the followed stream has not had would return nothing if each entry found itself.
func TestTailOfNewKeys(t *testing.T) {
	for _, query := range []string{
		"SELECT k FROM tail('s', 1) WHERE k NOT IN (SELECT k FROM s)",
		"SELECT k FROM tail('s', 1) t LEFT JOIN s USING (k) WHERE s.entry_id IS NULL",
		"SELECT k FROM s RIGHT JOIN tail('s', 1) t USING (k) WHERE s.entry_id IS NULL",
		"SELECT k FROM tail('s', 1) t LEFT JOIN s USING (k) WHERE s.entry_id IS NULL AND t.k > 0",
		"SELECT t.k FROM tail('s', 1) t LEFT JOIN s ON abs(s.k) = abs(t.k) WHERE s.entry_id IS NULL",
		"SELECT k FROM done JOIN tail('s', 1) t ON id < k LEFT JOIN s USING (k) WHERE s.entry_id IS NULL",
		"SELECT k FROM tail('s', 1) WHERE k NOT IN (SELECT k FROM s WHERE k IS NOT NULL)",
		"SELECT k FROM tail('s', 1) WHERE abs(k) NOT IN (SELECT abs(k) FROM s)",
		"SELECT k FROM tail('s', 1) JOIN done ON id < k WHERE k NOT IN (SELECT k FROM s)",
		"SELECT CASE WHEN k NOT IN (SELECT k FROM s) THEN k END FROM tail('s', 1) OFFSET 2",
		"SELECT k FROM tail('s', 1) WHERE k IN (SELECT entry_id FROM s)",
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			defer execLater(t, writer, "INSERT INTO s VALUES (3)")() // once the FETCH has read the first two entries
			wantFetched(t, reader, 3)
		})
	}
}

// However an entry's key reaches a subquery over its stream, the entry must not find itself.
func TestTailBesideItsStream(t *testing.T) {
	const named = "tail('s' || '') t(entry_id bigint, k int)"
	for _, c := range []struct{ from, key string }{
		{"tail('s') t", "k"},
		{named, "k"},
		{"(SELECT * FROM tail('s') LIMIT 5) t", "k"},
		{"(SELECT k FROM s WHERE k < 0 UNION ALL SELECT k FROM tail('s')) t", "k"},
		{"(WITH w AS MATERIALIZED (SELECT k FROM tail('s')) SELECT * FROM w) t", "k"},
		{"tail('s') t, LATERAL (SELECT t.k AS passed) l", "passed"},
		{"tail('s') t, unnest(ARRAY[k]) element", "element"},
		{"(SELECT unnest(ARRAY[k]) AS k FROM tail('s')) t", "k"},
	} {
		for _, cond := range []string{
			"%s NOT IN (SELECT k FROM s)",
			"%s <> ALL (SELECT k FROM s)",
			"(%s IN (SELECT k FROM s)) IS NOT TRUE",
			"NOT EXISTS (SELECT WHERE %s IN (SELECT k FROM s))",
			"%s::numeric NOT IN (SELECT k FROM s)",
			"%s NOT IN (SELECT unnest(ARRAY[k]) FROM s)",
			"%s NOT IN (SELECT e FROM s, unnest(ARRAY[k]) e)",
			"%s NOT IN (SELECT k FROM s WHERE k > 0 AND entry_id > 0)",
			"%s NOT IN (SELECT k FROM s WHERE appended_at > now() - interval '1 day')",
			"%s NOT IN (SELECT k FROM s JOIN done ON k > id)",
			"(SELECT %s NOT IN (SELECT k FROM s))",
			"%s > (SELECT max(k) FROM s)",
			"%s > (SELECT coalesce((SELECT max(k) FROM s), 0))",
			"%s NOT IN (SELECT k FROM s WHERE kind = 'void')",
			"%s NOT IN (SELECT k FROM s JOIN done ON length(kind) = id + 3)",
			"(SELECT %s NOT IN (SELECT k FROM s WHERE kind = 'void'))",
		} {
			query := "SELECT k FROM " + c.from + " WHERE " + fmt.Sprintf(cond, c.key)
			runCase(t, query, func(t *testing.T) {
				writer, reader := tailScene(t)
				exec(t, writer, "ALTER STREAM s ADD COLUMN kind text")
				exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
				exec(t, writer, "INSERT INTO s (k, kind) VALUES (8, 'void'), (9, 'new')")
				wantFetched(t, reader, 8, 9)
			})
		}
	}
}

// After a branch of UNION ALL has waited for entries, the next one shows the present. A followed stream keeps the snapshot,
// and gets a warning.
func TestReadAfterAwaitedTail(t *testing.T) {
	for _, waits := range []string{
		"SELECT count(*) FROM tail('s', 1) WHERE entry_id <= 3",
		"(SELECT 3 FROM tail('s', 1) WHERE entry_id = 3 EXCEPT SELECT 0)",
		"SELECT count(k) FROM walle.read('s', continuous => true, wait => '9s', until => 3)",
	} {
		for reads, warnings := range map[string][]string{
			"SELECT count(*) FROM done": nil,
			"SELECT count(*) FROM s":    {"tail_reads_itself"},
			"(SELECT count(*) FROM s UNION ALL SELECT k FROM tail('s', 9) LIMIT 1)": {"tail_reads_itself"},
		} {
			query := waits + " UNION ALL " + reads
			runCase(t, query, func(t *testing.T) {
				var hazards []string
				writer, reader := tailScene(t, notingHazards(&hazards))
				defer execLater(t, writer, "INSERT INTO done VALUES (8)", "INSERT INTO s VALUES (8)")()
				var got string
				err := reader.QueryRow(t.Context(), "SELECT array_agg(n)::text FROM ("+query+") u(n)").Scan(&got)
				if got != "{3,2}" || !slices.Equal(hazards, warnings) {
					t.Errorf("got %s with the hazards %q: %v", got, hazards, err)
				}
			})
		}
	}
}

// A tail that is compared with its own stream keeps up with it if the query says which entries count. Otherwise it gets a
// warning, even with strict.
func TestTailReadsItself(t *testing.T) {
	const (
		t1      = "tail('e') t "
		paged   = "walle.read('e', '1', continuous => true, wait => '9s') t "
		earlier = " WHERE entry_id < t.entry_id)"
		paid    = "(SELECT k FROM e WHERE kind = 'paid')"
		same    = "e ON e.k = t.k"
		unknown = " WHERE e.k IS NULL"
		inW     = "EXISTS (SELECT FROM w WHERE k = t.k AND entry_id < t.entry_id)"
		exists  = "EXISTS (SELECT FROM e WHERE k = t.k"
	)
	type outcome struct {
		ids    []int
		warned bool
	}
	quiet := func(ids ...int) outcome { return outcome{ids, false} }
	warned := func(ids ...int) outcome { return outcome{ids, true} }
	for from, want := range map[string]outcome{
		t1 + "WHERE k NOT IN " + paid:                                                                 warned(2, 3, 4, 5, 7),
		paged + "WHERE k NOT IN " + paid:                                                              warned(2, 3, 4, 5, 7),
		paged + "JOIN " + same:                                                                        warned(6),
		paged + "LEFT JOIN " + same + unknown:                                                         warned(2, 3, 4, 5, 7),
		paged + "JOIN (SELECT max(k) FROM e) old ON k > max":                                          warned(2, 3, 4, 5, 7),
		paged + "LEFT JOIN " + same + " AND e.entry_id < t.entry_id" + unknown:                        quiet(2, 4, 7),
		paged + "JOIN e ON e.entry_id = t.parent":                                                     quiet(3, 5, 6),
		t1 + "LEFT JOIN " + same + " AND e.entry_id <= t.entry_id - 0" + unknown:                      warned(2, 3, 4, 5, 7),
		t1 + "LEFT JOIN " + same + " AND e.appended_at <= t.appended_at - interval '1 day'" + unknown: quiet(2, 3, 4, 5, 6, 7),
		t1 + "WHERE k > (SELECT max(k) FROM e" + earlier:                                              quiet(2, 4, 7),
		t1 + "WHERE k NOT IN (SELECT k FROM e" + earlier:                                              quiet(2, 4, 7),
		t1 + "WHERE NOT EXISTS (SELECT FROM e WHERE k >= t.k AND entry_id < t.entry_id)":              quiet(2, 4, 7),
		t1 + "LEFT JOIN e ON e.k >= t.k AND e.entry_id < t.entry_id" + unknown:                        quiet(2, 4, 7),
		t1 + "WHERE k <> ALL " + paid:                                                                 warned(2, 3, 4, 5, 7),
		t1 + "WHERE k IN " + paid:                                                                     warned(6),
		t1 + "WHERE k + 0 NOT IN " + paid:                                                             warned(2, 3, 4, 5, 7),
		t1 + "WHERE kind = 'paid' AND k NOT IN " + paid:                                               warned(2, 7),
		t1 + "WHERE (SELECT t.k NOT IN " + paid + ")":                                                 warned(2, 3, 4, 5, 7),
		t1 + "WHERE (k, version) NOT IN (SELECT k, version FROM e)":                                   warned(2, 3, 4, 5, 6, 7),
		t1 + "WHERE parent IN (SELECT entry_id FROM e ORDER BY 1 DESC LIMIT 1)":                       warned(6),
		t1 + "WHERE k NOT IN (SELECT n FROM numbers WHERE EXISTS (SELECT FROM e WHERE k = n))":        warned(2, 3, 4, 5, 7),
		t1 + "WHERE k NOT IN (SELECT n FROM numbers WHERE n IN (SELECT k FROM e))":                    warned(2, 3, 4, 5, 7),
		t1 + "WHERE k IN (SELECT n FROM numbers EXCEPT SELECT k FROM e)":                              warned(2, 3, 4, 5, 7),
		t1 + "JOIN " + same:                                                                                                                warned(6),
		t1 + "JOIN " + same + " AND e.kind = 'paid'":                                                                                       warned(6),
		t1 + "LEFT JOIN " + same + " AND e.kind = 'paid'" + unknown:                                                                        warned(2, 3, 4, 5, 7),
		t1 + "LEFT JOIN " + same + " AND e.entry_id > t.entry_id - 9" + unknown:                                                            warned(2, 3, 4, 5, 7),
		t1 + "LEFT JOIN e USING (entry_id)" + unknown:                                                                                      warned(2, 3, 4, 5, 6, 7),
		t1 + "JOIN (SELECT max(k) FROM e) old ON k > max":                                                                                  warned(2, 3, 4, 5, 7),
		t1 + "WHERE " + exists + ")":                                                                                                       warned(2, 3, 4, 5, 6, 7),
		t1 + ", LATERAL (SELECT FROM e WHERE k = t.k LIMIT 1) l":                                                                           warned(2, 3, 4, 5, 6, 7),
		t1 + "WHERE EXISTS (WITH m AS (SELECT max(k) FROM e) SELECT FROM m WHERE k = max)":                                                 warned(7),
		"tail('e' || '') t(entry_id bigint, k int) WHERE k NOT IN " + paid:                                                                 warned(2, 3, 4, 5, 7),
		t1 + "JOIN (SELECT max(entry_id) FROM e WHERE kind = 'paid') old ON k > max WHERE kind = 'sent'":                                   warned(3, 4),
		t1 + "JOIN (SELECT k AS top FROM e WHERE kind = 'paid' ORDER BY k DESC LIMIT 1) old ON k > top WHERE kind = 'sent'":                warned(3, 4),
		t1 + "LEFT JOIN " + same + " AND e.entry_id <> t.entry_id" + unknown:                                                               warned(2, 3, 4, 5, 7),
		t1 + "JOIN numbers ON n = k WHERE EXISTS (SELECT FROM e WHERE k = n)":                                                              warned(2, 3, 4, 5, 6, 7),
		"(SELECT entry_id, k AS own FROM tail('e')) t WHERE EXISTS (SELECT FROM e WHERE k = own)":                                          warned(2, 3, 4, 5, 6, 7),
		"(WITH w AS (TABLE e) SELECT * FROM " + t1 + "WHERE " + inW + " OR " + inW + ") t":                                                 warned(6),
		"(TABLE e UNION ALL SELECT * FROM tail('e')) t WHERE kind = 'sent' AND k IN " + paid:                                               quiet(3, 6),
		"(WITH w AS (SELECT * FROM tail('e')) SELECT * FROM w WHERE kind = 'sent' AND k IN " + paid + ") t":                                quiet(3, 6),
		t1 + "LEFT JOIN " + same + " AND e.kind = 'paid' AND t.kind = 'sent'" + unknown:                                                    quiet(2, 4, 5, 7),
		t1 + "JOIN " + same + " AND e.entry_id BETWEEN t.entry_id - 2 AND t.entry_id - 1":                                                  quiet(3, 5),
		t1 + "WHERE parent IS NOT NULL AND k IN (SELECT k FROM e WHERE parent IS NULL)":                                                    quiet(3, 5, 6),
		t1 + "WHERE parent IN (SELECT DISTINCT entry_id FROM e)":                                                                           quiet(3, 5, 6),
		t1 + "JOIN e ON (e.data->>'id')::int = t.k":                                                                                        warned(6),
		t1 + "JOIN e ON e.k = t.parent":                                                                                                    warned(6),
		t1 + "WHERE parent IN (SELECT k FROM e)":                                                                                           warned(6),
		t1 + "JOIN e ON e.k = t.parent AND e.entry_id < t.entry_id":                                                                        quiet(3, 5, 6),
		t1 + "WHERE data->>'id' NOT IN (SELECT data->>'id' FROM e)":                                                                        warned(2, 3),
		t1 + "LEFT JOIN " + same + " AND e.appended_at <= t.appended_at" + unknown:                                                         warned(2, 3, 4, 5, 7),
		t1 + "WHERE parent IN (SELECT entry_id FROM e WHERE random() < 2)":                                                                 warned(6),
		"(SELECT * FROM tail('e') LIMIT 6) t RIGHT JOIN " + same:                                                                           warned(6),
		t1 + "LEFT JOIN " + same + " AND e.entry_id < t.entry_id + 9" + unknown:                                                            warned(2, 3, 4, 5, 7),
		t1 + "LEFT JOIN " + same + " AND e.version = t.version + 1" + unknown:                                                              warned(2, 3, 4, 5, 6, 7),
		t1 + "WHERE (data->>'id')::int NOT IN (SELECT k FROM e)":                                                                           warned(2, 3),
		t1 + "LEFT JOIN e ON e.k = (t.data->>'id')::int" + unknown:                                                                         warned(2, 3, 4, 5, 6, 7),
		t1 + "WHERE k::numeric(9, 2) = 2 AND k NOT IN (SELECT k FROM e WHERE scale(k::numeric(9, 2)) = 2)":                                 warned(2, 3, 5),
		t1 + "WHERE EXISTS (SELECT FROM e WHERE entry_id = t.entry_id)":                                                                    warned(2, 3, 4, 5, 6, 7),
		t1 + "WHERE kind = 'sent' AND NOT EXISTS (SELECT FROM (TABLE e ORDER BY entry_id DESC LIMIT 1) x WHERE kind = 'paid' AND k < t.k)": warned(3, 4, 6),
		t1 + "LEFT JOIN e ON e.entry_id = t.parent" + unknown:                                                                              quiet(2, 4, 7),
		t1 + "LEFT JOIN " + same + " AND e.entry_id <= t.entry_id" + unknown:                                                               warned(2, 3, 4, 5, 7),
		t1 + "WHERE kind LIKE 's%' AND k IN (SELECT k FROM e WHERE kind LIKE 'p%')":                                                        warned(3, 6),
		t1 + "WHERE kind = 'sent' AND k = ANY (ARRAY" + paid + ")":                                                                         warned(3, 6),
		"(SELECT (SELECT sum(k) FROM e)::bigint AS entry_id FROM tail('e', 7) LIMIT 1) t":                                                  warned(15),
		t1 + "WHERE kind = 'paid' OR (data->>'parent')::int IN (SELECT k FROM e)":                                                          warned(2, 3, 7),
		t1 + "WHERE kind::char(9) = 'sent' AND k NOT IN (SELECT k FROM e WHERE kind::char(9) = 'paid')":                                    quiet(4),
		"(SELECT entry_id, unnest(ARRAY[k]) k FROM tail('e')) t JOIN " + same + " AND e.entry_id < t.entry_id":                             quiet(3, 5, 5, 6),
		"tail('e', 7) t WHERE k > (SELECT avg(k) + 1 FROM e) AND k < (SELECT count(*) FROM e)":                                             warned(7),
		"tail('e', 5) t WHERE k IN " + paid:                                                                                                warned(5, 6, 7),
		"tail('e', 7), LATERAL (SELECT k + (SELECT sum(k) FROM e) AS entry_id) t":                                                          warned(19),
		"(SELECT n * (SELECT count(*) FROM e) AS entry_id FROM tail('e', 7), generate_series(1, 2) n) t":                                   warned(7, 14),
		"(SELECT entry_id, entry_id IN (SELECT entry_id FROM e) AS old FROM tail('e')) t WHERE NOT old":                                    warned(2, 3, 4, 5, 6, 7),
		t1 + "WHERE k > (SELECT max(k) FROM e WHERE entry_id <= 1)":                                                                        quiet(2, 3, 4, 5, 7),
		t1 + "WHERE NOT " + exists + " AND entry_id <= 1)":                                                                                 quiet(2, 3, 4, 5, 7),
		t1 + "WHERE k > (SELECT k FROM e WHERE entry_id = 2)":                                                                              quiet(4, 7),
		t1 + "WHERE k < (SELECT min(k) FROM e WHERE k > 1) + 1":                                                                            warned(2, 3, 5, 6),
		"tail('e', 5) t WHERE k NOT IN (SELECT k FROM e WHERE entry_id < 5)":                                                               warned(7),
		"tail('e', 7) t WHERE k IN (SELECT n FROM numbers WHERE n <= (SELECT max(k) FROM e))":                                              warned(7),
		t1 + "WHERE kind = 'sent' AND k NOT IN " + paid:                                                                                    quiet(4),
		t1 + "WHERE kind <> 'paid' AND k IN " + paid:                                                                                       quiet(3, 5, 6),
		t1 + "WHERE kind IN ('sent', 'lost') AND k IN " + paid:                                                                             quiet(3, 5, 6),
		t1 + "WHERE kind = 'lost' AND " + exists + " AND kind = 'sent')":                                                                   quiet(5),
		t1 + "WHERE parent IN (SELECT entry_id FROM e)":                                                                                    quiet(3, 5, 6),
		t1 + "JOIN numbers ON n = parent WHERE parent IN (SELECT entry_id FROM e)":                                                         quiet(3, 5, 6),
		t1 + "WHERE k > (SELECT max(k) FROM e)":                                                                                            warned(2, 3, 4, 5, 7),
		t1 + "WHERE k > (SELECT max(n) FROM numbers WHERE n IN (SELECT k FROM e))":                                                         warned(2, 3, 4, 5, 7),
		t1 + "WHERE k > (SELECT max(n) FROM numbers WHERE EXISTS (SELECT FROM e WHERE k = n))":                                             warned(2, 3, 4, 5, 7),
		t1 + "JOIN e ON e.entry_id = t.parent":                                                                                             quiet(3, 5, 6),
		t1 + "JOIN " + same + " AND e.version = t.version - 1":                                                                             quiet(3, 5, 6),
		t1 + "JOIN " + same + " AND e.kind = 'paid' WHERE t.kind <> 'paid'":                                                                quiet(3, 5, 6),
		t1 + "JOIN " + same + " AND e.kind = 'paid' AND e.entry_id <= t.entry_id":                                                          quiet(2, 3, 5, 6, 7),
		t1 + "LEFT JOIN " + same + " AND e.entry_id < t.entry_id" + unknown:                                                                quiet(2, 4, 7),
		"e RIGHT JOIN " + t1 + "ON e.k = t.k AND t.entry_id > e.entry_id" + unknown:                                                        quiet(2, 4, 7),
		t1 + "WHERE NOT " + exists + " AND entry_id < t.entry_id)":                                                                         quiet(2, 4, 7),
		t1 + "WHERE NOT " + exists + " AND version < t.version)":                                                                           quiet(2, 4, 7),
		t1 + "WHERE NOT " + exists + " AND entry_id <= (SELECT max(entry_id) FROM e))":                                                     warned(2, 3, 4, 5, 7),
		t1 + "WHERE EXISTS (SELECT FROM e WHERE kind = t.kind AND entry_id < t.entry_id)":                                                  quiet(2, 4, 6, 7),
		t1 + "WHERE EXISTS (SELECT FROM e WHERE k = t.parent)":                                                                             warned(3, 5, 6),
		"(TABLE e UNION ALL SELECT * FROM tail('e')) t JOIN e ON e.entry_id = t.parent":                                                    quiet(3, 5, 6),
		"e t WHERE k IN " + paid + " UNION ALL SELECT entry_id FROM tail('e')":                                                             quiet(1, 2, 3, 4, 5, 6, 7),
		"tail('s') t WHERE k IN (SELECT k FROM e) UNION ALL SELECT 0 FROM tail('e') WHERE k IS NULL":                                       quiet(3),
	} {
		runCase(t, from, func(t *testing.T) {
			var hazards []string
			writer, reader := tailScene(t, notingHazards(&hazards))
			exec(t, writer, "CREATE STREAM e (k int, kind text, parent bigint, data jsonb) WITH (writers = 'any', key = 'k')",
				`INSERT INTO e VALUES (1, 'paid', NULL, '{"id": 1}')`, "CREATE TABLE numbers (n int)", "INSERT INTO numbers SELECT generate_series(1, 9)")
			exec(t, reader, "SET strict = on", "BEGIN", "DECLARE c CURSOR FOR SELECT t.entry_id FROM "+from)
			exec(t, writer, `INSERT INTO e VALUES (2, 'paid', NULL, '{"id": 2}'), (2, 'sent', 2, '{"id": 3, "parent": 2}'),
				(3, 'sent', NULL, NULL), (2, 'lost', 3, NULL), (1, 'sent', 1, NULL), (4, 'paid', NULL, NULL)`, "INSERT INTO s VALUES (4)")
			wantFetched(t, reader, want.ids...)
			if slices.Contains(hazards, "tail_reads_itself") != want.warned || !want.warned && hazards != nil {
				t.Errorf("the hazards are %q", hazards)
			}
		})
	}
}

// A page gets a warning unless it is known to end where its tail begins, or the query says where that is.
func TestPageMayOverlapTail(t *testing.T) {
	const page = "SELECT k FROM walle.read('s', wait => '1s') UNION ALL "
	for query, want := range map[string][]string{
		page + "SELECT (SELECT k FROM tail('s') LIMIT 1)":                                                                    {"tail_reads_itself"},
		page + "SELECT k FROM (SELECT max(entry_id) FROM s) m, tail('s', max + 1)":                                           {"late_tail", "tail_reads_itself"},
		page + "SELECT k FROM tail('s')":                                                                                     nil,
		page + "SELECT k FROM tail('s', 3)":                                                                                  nil,
		page + "SELECT k FROM tail('s', (SELECT max(entry_id) + 1 FROM s))":                                                  {"late_tail", "tail_reads_itself"},
		"SELECT k FROM walle.read('s') UNION ALL SELECT k FROM tail('s', (SELECT id + 2 FROM done))":                         {"tail_reads_itself"},
		"SELECT k FROM tail('s', (SELECT min(entry_id) FROM walle.read('s')))":                                               nil,
		"SELECT unnest(ARRAY(SELECT k FROM walle.read('s'))) UNION ALL SELECT k FROM tail('s', (SELECT 3))":                  {"tail_reads_itself"},
		page + "SELECT k FROM tail('s', 5) UNION ALL SELECT k FROM tail('s')":                                                {"tail_reads_itself"},
		"SELECT k FROM (SELECT * FROM tail('done', 1) LIMIT 1) d, walle.read('s', id - 1) UNION ALL SELECT k FROM tail('s')": {"tail_reads_itself"},
		"SELECT k FROM (SELECT count(k) FROM walle.read('s')) p, tail('s', (SELECT min(entry_id) FROM s))":                   {"tail_reads_itself"},
		page + "(SELECT k FROM tail('s', 1) OFFSET (SELECT count(*) FROM s))":                                                {"late_tail", "tail_reads_itself"},
		page + "SELECT unnest(ARRAY(SELECT k FROM tail('s' || '') t(k int) LIMIT 1))":                                        {"tail_reads_itself"},
		page + "SELECT id FROM tail('done')":                                                                                 nil,
	} {
		runCase(t, query, func(t *testing.T) {
			var hazards []string
			_, reader := tailScene(t, notingHazards(&hazards))
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			wantFetched(t, reader, 7, 7)
			if !slices.Equal(hazards, want) {
				t.Errorf("the hazards are %q", hazards)
			}
		})
	}
}
