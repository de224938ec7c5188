package pgfront_test

import (
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A table that keeps the snapshot beside newer entries gets a warning, even with strict.
func TestTableLagsBehindTail(t *testing.T) {
	const (
		next    = "(SELECT k FROM tail('s') LIMIT 1)"
		page    = "walle.read('s', '2', wait => '9s')"
		matched = "(SELECT k FROM tail('s') JOIN done ON id = k LIMIT 1)"
	)
	for query, want := range map[string]struct {
		value  int
		warned bool
	}{
		"SELECT " + matched: {1, true},
		"SELECT (SELECT k FROM tail('s') t WHERE EXISTS (SELECT FROM done WHERE id = t.k) LIMIT 1)":                                {1, true},
		"SELECT (SELECT k FROM tail('s') t WHERE NOT EXISTS (SELECT FROM s WHERE k = t.k) LIMIT 1)":                                {8, true},
		"SELECT (SELECT k FROM tail('s' || '', 3) t(k int) WHERE k IN (SELECT id FROM done) LIMIT 1)":                              {1, true},
		"SELECT (SELECT k FROM walle.read('s', continuous => true, wait => '9s'), done WHERE id = k LIMIT 1)":                      {1, true},
		"SELECT count(*) FROM done WHERE id = " + next:                                                                             {0, true},
		"SELECT count(*) FROM s WHERE EXISTS (SELECT FROM tail('s', 4))":                                                           {2, true},
		"WITH w AS (SELECT k FROM tail('s') JOIN done ON id = k) SELECT (TABLE w LIMIT 1)":                                         {1, true},
		"SELECT " + matched + " UNION ALL SELECT k FROM tail('s', 9) LIMIT 1":                                                      {1, true},
		"SELECT k FROM tail('s', " + matched + ") LIMIT 1":                                                                         {7, true},
		"INSERT INTO done VALUES (" + matched + ") RETURNING id":                                                                   {1, true},
		"WITH w AS " + next + " SELECT count(*) FROM done, w WHERE id = (TABLE w)":                                                 {0, true},
		"WITH w AS (TABLE done) SELECT (SELECT k FROM tail('s', (SELECT id + 2 FROM w)) JOIN w ON id = k LIMIT 1)":                 {1, true},
		"SELECT (SELECT k FROM tail('s', " + matched + ") LIMIT 1)":                                                                {7, true},
		"SELECT count(id) FROM walle.read('done', after => " + matched + ")":                                                       {1, true},
		"SELECT count(*) FROM " + next + " t FULL JOIN done ON id = k":                                                             {2, true},
		"SELECT min(id) + max(id) FROM " + page + " JOIN done ON id = k":                                                           {2, true},
		"SELECT count(k) FROM " + page + " r WHERE EXISTS (SELECT FROM done WHERE id = r.k)":                                       {1, true},
		"SELECT k FROM done, tail('s', id + 2) WHERE id = k LIMIT 1":                                                               {1, true},
		"SELECT k FROM done LEFT JOIN tail('s') ON id = k LIMIT 1":                                                                 {1, true},
		"SELECT k FROM " + page + " JOIN done ON id = k UNION ALL SELECT id FROM tail('done', 9) LIMIT 1":                          {1, true},
		"SELECT k FROM done, tail('s', id + 2) LIMIT 1":                                                                            {8, false},
		"SELECT k FROM done, LATERAL (SELECT k FROM walle.read('s', id) LIMIT 1) p":                                                {7, false},
		"SELECT k FROM done, LATERAL (SELECT k FROM tail('s') WHERE k = id) t LIMIT 1":                                             {1, true},
		"SELECT k FROM done, LATERAL (SELECT k FROM tail('s') WHERE EXISTS (SELECT WHERE k = id)) t LIMIT 1":                       {1, true},
		"SELECT k FROM done, LATERAL (SELECT k FROM tail('s') JOIN unnest(ARRAY[id]) n ON n = k) t LIMIT 1":                        {1, true},
		"SELECT k FROM done p, LATERAL (SELECT k FROM tail('s', p.id + 2) WHERE EXISTS (SELECT FROM done WHERE id = k)) t LIMIT 1": {8, false},
		"SELECT count(k) FROM done, LATERAL (SELECT k FROM walle.read('s', id + 1, wait => '9s') WHERE k > id LIMIT 5) p":          {1, true},
		"SELECT count(*) FROM (SELECT * FROM tail('s') LIMIT 2) t FULL JOIN s ON s.entry_id = t.k + 2":                             {4, true},
		"SELECT k FROM done, LATERAL (SELECT id, k FROM tail('s', id + 2)) t LIMIT 1":                                              {8, false},
		"SELECT count(k) FROM " + page:                                                                      {2, false},
		"SELECT count(k) FROM walle.read('s', (SELECT id FROM done))":                                       {1, false},
		"SELECT count(k) FROM done, walle.read('s', id) WHERE k > 0":                                        {1, false},
		"SELECT (SELECT k FROM done, tail('s', id + 2) LIMIT 1)":                                            {8, false},
		"SELECT id FROM walle.read('s', '2', wait => '9s', continuous => true) JOIN done ON id = k LIMIT 1": {8, false},
		"SELECT * FROM " + matched + " t":                                                                   {8, false},
		"SELECT id FROM " + next + " t JOIN done ON id = k":                                                 {8, false},
		"SELECT " + matched + " FROM tail('s', 1) LIMIT 1":                                                  {8, true},
		"SELECT " + next: {8, false},
		"SELECT " + next + " FROM pg_class LIMIT 1":                                               {8, false},
		"SELECT (SELECT k FROM tail('s', (SELECT max(id) + 2 FROM done)) LIMIT 1)":                {8, false},
		"SELECT (SELECT k FROM tail('s') WHERE entry_id > (SELECT max(entry_id) FROM s) LIMIT 1)": {8, false},
		"SELECT CASE WHEN id = 1 THEN 0 ELSE " + next + " END FROM done":                          {0, false},
	} {
		runCase(t, query, func(t *testing.T) {
			var hazards []string
			writer, reader := tailScene(t, notingHazards(&hazards))
			exec(t, reader, "SET strict = on")
			defer execLater(t, writer, "INSERT INTO done VALUES (8)", "INSERT INTO s VALUES (8), (1)")()
			var got int
			if err := reader.QueryRow(t.Context(), query).Scan(&got); err != nil || got != want.value {
				t.Errorf("got %d, want %d: %v", got, want.value, err)
			}
			if slices.Equal(hazards, []string{"lagging_table"}) != want.warned || !want.warned && hazards != nil {
				t.Errorf("the hazards are %q", hazards)
			}
		})
	}
}

// Even a tail without a last entry may end. An outer join then returns the rows that have had no match.
func TestOuterJoinAfterEndOfTail(t *testing.T) {
	for _, tail := range []string{
		"walle.read('s', continuous => $1, wait => '1s')",
		"walle.read('s', continuous => NOT $1, wait => '1s', max_bytes => 1)",
		"(SELECT * FROM tail('s', 1) WHERE $1)",
		"(SELECT k FROM unnest(array_remove(ARRAY['s'], CASE WHEN NOT $1 THEN 's' END)) name, tail(name) t(k int))",
	} {
		for _, join := range []string{"LEFT", "FULL"} {
			query := "SELECT id FROM done " + join + " JOIN " + tail + " t ON id = k WHERE id > 0 AND k IS NULL"
			runCase(t, query, func(t *testing.T) {
				_, reader := tailScene(t)
				var got int
				if err := reader.QueryRow(t.Context(), query, false).Scan(&got); err != nil || got != 1 {
					t.Errorf("got %d, want 1: %v", got, err)
				}
			})
		}
	}
}

func notingHazards(names *[]string) func(*pgx.ConnConfig) {
	return func(cfg *pgx.ConnConfig) {
		cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { *names = append(*names, n.ConstraintName) }
	}
}
