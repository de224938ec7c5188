package pgfront_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
)

// followEvents declares a cursor for the ids of t. Then it adds the entries 2 to 7 to the stream e, and fetches all rows.
func followEvents(t *testing.T, from string) (ids []int, err error) {
	writer, reader := tailScene(t)
	exec(t, writer, "CREATE STREAM e (k int, kind text, parent bigint) WITH (writers = 'any', key = 'k')", "INSERT INTO e VALUES (1, 'paid')",
		"CREATE TABLE known (n int, next bigint)", "INSERT INTO known VALUES (1, 2)")
	exec(t, reader, "SET fetch_timeout = '1s'", "BEGIN")
	if _, err := reader.Exec(t.Context(), "DECLARE c CURSOR FOR SELECT t.entry_id FROM "+from); err != nil {
		return nil, err
	}
	exec(t, writer, "INSERT INTO known VALUES (3, 9)",
		"INSERT INTO e VALUES (2, 'paid', NULL), (2, 'sent', 2), (3, 'sent', NULL), (2, 'lost', 3), (1, 'sent', 1), (4, 'paid', NULL)")
	for {
		var id int
		err := reader.QueryRow(t.Context(), "FETCH 1 FROM c", pgx.QueryExecModeSimpleProtocol).Scan(&id)
		if pg, ok := errors.AsType[*pgconn.PgError](err); errors.Is(err, pgx.ErrNoRows) || (ok && pg.Code == "57014") {
			slices.Sort(ids)
			return ids, nil
		} else if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
}

const (
	newEvents  = "tail('e') t "
	paidKeys   = "(SELECT k FROM e WHERE kind = 'paid')"
	sameKey    = "e ON e.k = t.k"
	unmatched  = " WHERE e.k IS NULL"
	keyInE     = "EXISTS (SELECT FROM e WHERE k = t.k"
	eventsPage = "walle.read('e', '1', wait => '9s') t "
	waitFor3   = "tail('e', 1) t WHERE entry_id = 3 GROUP BY 1 UNION ALL "
)

// Each entry sees the rows that were committed before it, also in its own stream.
func TestTailReadsAnew(t *testing.T) {
	const continuous = "walle.read('e', '1', continuous => true, wait => '9s') t "
	for from, want := range map[string][]int{
		continuous + "LEFT JOIN " + sameKey + " AND e.entry_id < t.entry_id" + unmatched:                           {2, 4, 7},
		continuous + "JOIN e ON e.entry_id = t.parent":                                                             {3, 5, 6},
		newEvents + "LEFT JOIN " + sameKey + " AND e.appended_at <= t.appended_at - '1 day'::interval" + unmatched: {2, 3, 4, 5, 6, 7},
		newEvents + "LEFT JOIN " + sameKey + " AND e.entry_id <> t.entry_id" + unmatched:                           {4, 7},
		newEvents + "LEFT JOIN " + sameKey + " AND e.kind = 'paid' AND t.kind = 'sent'" + unmatched:                {2, 4, 5, 7},
		newEvents + "LEFT JOIN e ON e.entry_id = t.parent" + unmatched:                                             {2, 4, 7},
		newEvents + "LEFT JOIN " + sameKey + " AND e.kind = 'paid'":                                                {2, 3, 4, 5, 6, 7},
		"e RIGHT JOIN " + newEvents + "ON e.k = t.k AND t.entry_id > e.entry_id" + unmatched:                       {2, 4, 7},
		newEvents + "JOIN " + sameKey + " AND e.kind = 'paid'":                                                     {2, 3, 5, 6, 7},
		newEvents + "JOIN " + sameKey + " AND e.version = t.version - 1":                                           {3, 5, 6},
		newEvents + "JOIN " + sameKey + " AND e.entry_id BETWEEN t.entry_id - 2 AND t.entry_id - 1":                {3, 5},
		newEvents + "WHERE k > (SELECT max(k) FROM e WHERE entry_id < t.entry_id)":                                 {2, 4, 7},
		newEvents + "WHERE k NOT IN (SELECT k FROM e WHERE entry_id < t.entry_id)":                                 {2, 4, 7},
		newEvents + "WHERE k NOT IN (SELECT k FROM e WHERE entry_id <= 1)":                                         {2, 3, 4, 5, 7},
		newEvents + "WHERE NOT " + keyInE + " AND entry_id < t.entry_id)":                                          {2, 4, 7},
		newEvents + "WHERE NOT " + keyInE + " AND version < t.version)":                                            {2, 4, 7},
		newEvents + "WHERE (SELECT count(*) FROM e WHERE k = t.k AND entry_id <= t.entry_id) = 2":                  {3, 6},
		newEvents + "WHERE k IN " + paidKeys:                                                                       {2, 3, 5, 6, 7},
		newEvents + "WHERE kind = 'sent' AND k NOT IN " + paidKeys:                                                 {4},
		newEvents + "WHERE parent IS NOT NULL AND k NOT IN (SELECT k FROM e WHERE parent IS NULL)":                 nil,
		newEvents + "WHERE k NOT IN (SELECT n FROM known)":                                                         {2, 3, 5, 7},
		newEvents + ", (SELECT max(n) FROM known) m WHERE k > max":                                                 {7},
		newEvents + "JOIN known ON n = k AND known.appended_at <= t.appended_at":                                   {4, 6},
		newEvents + "LEFT JOIN known ON next = t.entry_id WHERE k = 2":                                             {2, 3, 5},
		newEvents + "WHERE entry_id % 2 = 1 AND appended_at < '2999-01-01'":                                        {3, 5, 7},
		newEvents + "WHERE version = 1":                                                                            {2, 4, 7},
		newEvents + "JOIN known ON n = k WHERE t.entry_id >= (SELECT min(n) FROM known)":                           {1, 4, 6},
		newEvents + "WHERE entry_id >= -9223372036854775808 AND k = 1":                                             {1, 6},
		"tail('e', 1) t WHERE entry_id IN (1, 6)":                                                                  {1, 6},
		"tail('e', (SELECT max(entry_id) + 1 FROM walle.read('e'))) t WHERE k = 1":                                 {6},
		"known, tail('e', next) t WHERE k = 2":                                                                     {2, 3, 5},
		"tail('e' || '') t(entry_id bigint, k int) WHERE k NOT IN (SELECT k - 5 FROM s)":                           {4, 6, 7},
		"(TABLE e UNION ALL SELECT * FROM tail('e')) t WHERE kind = 'sent' AND k IN " + paidKeys:                   {3, 6},
		"(TABLE e UNION ALL SELECT * FROM tail('e')) t WHERE appended_at > '1999-01-01' AND k = 1":                 {1, 6},
		"e t WHERE k NOT IN (SELECT k + 1 FROM e) UNION ALL SELECT entry_id FROM tail('e') WHERE k = 4":            {1, 7},
		"(WITH w AS (TABLE known) SELECT t.* FROM tail('e') t JOIN w a ON a.n = k JOIN w b ON b.n = k) t":          {4, 6},
	} {
		runCase(t, from, func(t *testing.T) {
			if got, err := followEvents(t, from); err != nil || !slices.Equal(got, want) {
				t.Errorf("got the entries %d, want %d: %v", got, want, err)
			}
		})
	}
}

// What breaks the rule is refused, and the form that the hint asks for gives the right entries.
func TestTailRefusals(t *testing.T) {
	const summary = "(WITH m AS (SELECT max(n) FROM known) SELECT t.* FROM tail('e') t, m a, m b WHERE k > a.max) t"
	for _, c := range []struct {
		code, hint string
		refused    []string
		works      string
		want       []int
	}{
		{"0A000", "Put the tail into FROM", []string{
			"e t WHERE entry_id = (SELECT entry_id FROM tail('e') LIMIT 1)",
			newEvents + "WHERE EXISTS (SELECT FROM tail('s') WHERE k = t.k)",
			"tail('e', (SELECT id FROM tail('done') LIMIT 1)) t",
		}, "e JOIN (SELECT entry_id FROM tail('e') LIMIT 1) t USING (entry_id)", []int{2}},
		{"0A000", "Put walle.read() into FROM", []string{
			"known t WHERE n IN (SELECT k FROM walle.read('e'))",
			eventsPage + "WHERE k IN (SELECT n FROM walle.read('known'))",
		}, "known JOIN " + eventsPage + "ON n = k", []int{4, 6}},
		{"0A000", "join it in FROM", []string{
			newEvents + "WHERE k > (SELECT max(n) FROM known)",
			newEvents + "WHERE k > ALL (SELECT n FROM known)",
			newEvents + "WHERE k = ANY (ARRAY(SELECT n FROM known))",
			newEvents + "WHERE k IN (SELECT n FROM known WHERE random() < 2)",
			newEvents + "WHERE EXISTS (SELECT FROM known WHERE n = 3)",
			newEvents + "JOIN known ON n = k WHERE n = (SELECT max(n) FROM known)",
			newEvents + ", unnest(ARRAY(SELECT n FROM known))",
			eventsPage + "WHERE k > (SELECT max(n) FROM known)",
		}, newEvents + "JOIN (SELECT max(n) FROM known) m ON k > max", []int{7}},
		{"0A000", "Write it as a subquery", []string{summary},
			newEvents + ", (SELECT max(n) FROM known) a, (SELECT max(n) FROM known) b WHERE k > a.max", []int{7}},
		{"0A000", "Use EXISTS", []string{
			newEvents + "EXCEPT SELECT entry_id FROM known",
			"known t INTERSECT SELECT entry_id FROM tail('e') WHERE entry_id <= 3",
		}, newEvents + "WHERE NOT EXISTS (SELECT FROM known WHERE n = k)", []int{2, 3, 5, 7}},
		{"0A000", "add the stream with LEFT JOIN", []string{
			"known LEFT JOIN " + newEvents + "ON n = k",
			eventsPage + "FULL JOIN known ON n = k",
		}, newEvents + "LEFT JOIN known ON n = k WHERE n > 0", []int{4, 6}},
		{"0A000", "with a JOIN after the tail", []string{
			"known, tail('e', next) t WHERE k = n",
			"known, LATERAL (SELECT * FROM tail('e') WHERE k = n) t",
		}, "tail('e', 2) t JOIN known ON k = n", []int{4, 6}},
		{"0A000", "Keep one of them", []string{
			eventsPage + "JOIN walle.read('known') p ON n = k",
			eventsPage + "UNION ALL SELECT entry_id FROM tail('e')",
			"(SELECT * FROM tail('known') LIMIT 1) p, tail('e', next) t",
			"(SELECT n FROM tail('s') JOIN known ON n = k LIMIT 1) p JOIN " + newEvents + "ON n = k",
		}, eventsPage + "JOIN known ON n = k", []int{4, 6}},
		{"0A000", "Wait in a statement of its own", []string{
			waitFor3 + "SELECT entry_id FROM tail('e', (SELECT max(next) FROM known))",
			waitFor3 + "SELECT entry_id FROM tail('e' || '')",
			waitFor3 + "SELECT t.entry_id FROM known, tail('e', next) t",
			waitFor3 + "SELECT count(*) FROM known",
			"tail('e', (SELECT max(entry_id) FROM walle.read('e', wait => '1s'))) t",
		}, waitFor3 + "SELECT entry_id FROM tail('e', 2) WHERE k = 4", []int{3, 7}},
		{"0A000", "without a first entry", []string{
			"e t UNION ALL SELECT entry_id FROM tail('e', (SELECT max(entry_id) + 1 FROM walle.read('e')))",
			"e t UNION ALL SELECT entry_id FROM tail('e', (SELECT tail_entry_id + 1 FROM walle.streams WHERE name = 'e'))",
		}, "e t UNION ALL SELECT entry_id FROM tail('e')", []int{1, 2, 3, 4, 5, 6, 7}},
		{"0A000", "Say which entries count", []string{
			newEvents + "WHERE k NOT IN (SELECT k FROM e)",
			newEvents + "WHERE k NOT IN " + paidKeys,
			newEvents + "WHERE kind = 'paid' AND abs(k) <> ALL (SELECT abs(k) FROM e WHERE kind = 'paid')",
			newEvents + "WHERE (k IN (SELECT DISTINCT k FROM e)) IS NOT TRUE",
			newEvents + "WHERE NOT " + keyInE + ")",
			newEvents + "WHERE NOT " + keyInE + " AND entry_id <= t.entry_id)",
			newEvents + "WHERE NOT " + keyInE + " AND appended_at > t.appended_at - '1 hour'::interval)",
			newEvents + "WHERE NOT " + keyInE + " AND (entry_id < t.entry_id OR k > 0))",
			newEvents + "WHERE k > (SELECT max(k) FROM e WHERE kind = t.kind)",
			newEvents + "LEFT JOIN " + sameKey + unmatched,
			newEvents + "JOIN (SELECT max(k) FROM e) old ON k > max",
			newEvents + ", LATERAL (SELECT t.k AS passed) l WHERE passed NOT IN (SELECT k FROM e)",
			"(TABLE e UNION ALL SELECT * FROM tail('e')) t WHERE NOT " + keyInE + ")",
			"tail('e' || '') t(entry_id bigint, k int) WHERE k NOT IN (SELECT k FROM e)",
			eventsPage + "LEFT JOIN " + sameKey + unmatched,
		}, newEvents + "WHERE NOT EXISTS (SELECT FROM e WHERE e.k = t.k AND e.entry_id < t.entry_id)", []int{2, 4, 7}},
		{"22023", "Give the first entry", []string{
			newEvents + "WHERE appended_at > now() - interval '1 hour'",
			newEvents + "WHERE entry_id > 0 OR k IS NULL",
			newEvents + "WHERE entry_id IN (1, 3) OR k = 7",
			newEvents + "WHERE entry_id <= 1",
			newEvents + "WHERE k = 1 AND version > 0",
			newEvents + "JOIN known ON t.entry_id >= n",
			newEvents + "WHERE entry_id NOT IN (SELECT next FROM known)",
			newEvents + "WHERE EXISTS (SELECT FROM known WHERE n <= t.entry_id)",
			"(SELECT * FROM tail('e') LIMIT 5) t WHERE entry_id > 0",
			"(WITH w AS (SELECT * FROM tail('e')) SELECT * FROM w WHERE entry_id > 0) t",
		}, "tail('e', 1) t WHERE appended_at > now() - interval '1 hour' AND k = 1", []int{1, 6}},
		{"22023", "Begin with entry 8", []string{"tail('e', 9) t", newEvents + "WHERE entry_id > 8"}, "tail('e', 2) t OFFSET 4", []int{6, 7}},
	} {
		for _, from := range c.refused {
			runCase(t, from, func(t *testing.T) {
				got, err := followEvents(t, from)
				if pg, ok := errors.AsType[*pgconn.PgError](err); !ok || pg.Code != c.code || !strings.Contains(pg.Hint, c.hint) {
					t.Errorf("got the entries %d and %#v, want %s with the hint %q", got, err, c.code, c.hint)
				}
			})
		}
		runCase(t, c.works, func(t *testing.T) {
			if got, err := followEvents(t, c.works); err != nil || !slices.Equal(got, c.want) {
				t.Errorf("got the entries %d, want %d: %v", got, c.want, err)
			}
		})
	}
}

// An INSERT can read a tail in its SELECT, but not in VALUES or RETURNING.
func TestTailInInsert(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		const first = "(SELECT k FROM tail('s', 1) LIMIT 1)"
		for _, insert := range []string{
			"VALUES (" + first + ")",
			"VALUES (1) RETURNING " + first,
			"VALUES ((SELECT max(k) FROM walle.read('s')) + (SELECT max(k) FROM s))",
			"SELECT k FROM walle.read('s') RETURNING (SELECT max(k) FROM s)",
		} {
			_, err := reader.Exec(t.Context(), "INSERT INTO done "+insert)
			wantError(t, insert, err, "0A000")
		}
		defer execLater(t, writer, "INSERT INTO s VALUES (8)")()
		exec(t, reader, "INSERT INTO done SELECT p.k FROM walle.read('s', '2', wait => '3s') p JOIN s USING (entry_id)", "INSERT INTO done "+first)
		eventually(t, reader, "{1,8,7}", "SELECT array_agg(id ORDER BY entry_id)::text FROM done")
	})
}

// An entry for which a page has waited finds the rows that were committed during the wait.
func TestPageFindsRowsOfItsWait(t *testing.T) {
	const page = "walle.read('s', (SELECT max(entry_id) FROM s), wait => '4s') p"
	for _, query := range []string{
		"SELECT id FROM %s JOIN done ON id = k",
		"SELECT id FROM done RIGHT JOIN %s ON id = k",
		"SELECT id FROM %s, LATERAL (SELECT id FROM done WHERE id = k) d",
		"SELECT k FROM %s WHERE k IN (SELECT id FROM done)",
		"SELECT (SELECT id FROM done WHERE id = k) FROM %s",
		"SELECT sum(id) FROM (SELECT k FROM %s ORDER BY k) p JOIN done ON id = k",
	} {
		for _, level := range []string{"READ COMMITTED", "REPEATABLE READ"} {
			runCase(t, level+": "+query, func(t *testing.T) {
				writer, reader := tailScene(t)
				defer execLater(t, writer, "INSERT INTO done VALUES (8)", "INSERT INTO s VALUES (8)")()
				exec(t, reader, "BEGIN ISOLATION LEVEL "+level)
				var got int
				if err := reader.QueryRow(t.Context(), fmt.Sprintf(query, page)).Scan(&got); err != nil || got != 8 {
					t.Errorf("got %d, want 8: %v", got, err)
				}
			})
		}
	}
}

// A join beside a tail sees the rows of its own transaction.
func TestTailFindsOwnRows(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, reader, "BEGIN", "INSERT INTO done VALUES (9)", "DECLARE c CURSOR FOR SELECT id FROM tail('s') t JOIN done ON id = k")
		exec(t, writer, "INSERT INTO s VALUES (8), (9)")
		wantFetched(t, reader, 9)
	})
}
