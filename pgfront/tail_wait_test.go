package pgfront_test

import (
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
)

// After a wait, the range of a tail shows the present unless it continues a history. It gets a warning, even with strict.
func TestTailRangeAfterWait(t *testing.T) {
	const (
		ids, then = "SELECT entry_id FROM ", " UNION ALL "
		waits     = "SELECT -count(*) FROM tail('done', 1) WHERE entry_id <= 2"
		paged     = "SELECT -entry_id FROM walle.read('done', '1', wait => '9s') WHERE id > 0"
		last      = "(SELECT max(entry_id) FROM s)"
		listed    = "(SELECT tail_entry_id FROM walle.streams WHERE name = 's')"
		marked    = "(SELECT max(id) FROM done)"
		follows   = "continuous => true, wait => '9s'"
		upTo5     = " WHERE entry_id <= 5"
	)
	type outcome struct {
		ids    []int
		warned bool
	}
	quiet := func(ids ...int) outcome { return outcome{ids, false} }
	warned := func(ids ...int) outcome { return outcome{ids, true} }
	for query, want := range map[string]outcome{
		waits + then + ids + "tail('s', " + last + " + 1)" + upTo5:                                                                                      warned(-2, 5),
		waits + then + ids + "tail('s')" + upTo5 + " AND entry_id > " + last:                                                                            warned(-2, 5),
		waits + then + ids + "tail('s' || '', " + marked + ")" + upTo5:                                                                                  warned(-2, 4, 5),
		waits + then + ids + "tail('s', 1) WHERE entry_id <= " + marked:                                                                                 warned(-2, 1, 2, 3, 4),
		waits + then + ids + marked + " m, LATERAL (" + ids + "tail('s', max) LIMIT 2) t":                                                               warned(-2, 4, 5),
		waits + then + ids + "walle.read('s', " + last + ", " + follows + ", until => 5) WHERE k > 0":                                                   warned(-2, 5),
		waits + then + ids + "walle.read('s', " + follows + ", until => " + last + ") WHERE k > 0":                                                      warned(-2, 1, 2, 3, 4),
		paged + then + ids + "tail('s', " + marked + ")" + upTo5:                                                                                        warned(-2, 4, 5),
		"SELECT (" + waits + ")" + then + ids + "tail('s', " + marked + ")" + upTo5:                                                                     warned(-2, 4, 5),
		ids + "(" + waits + " HAVING count(*) > 0) w(n), tail('s', " + marked + ") LIMIT 2":                                                             warned(4, 5),
		ids + "(" + waits + " HAVING count(*) > 0) w(n), walle.read('s', " + marked + ", " + follows + ") LIMIT 1":                                      warned(5),
		ids + "s" + then + waits + then + ids + "tail('s', " + last + " + 1)" + upTo5:                                                                   warned(-2, 1, 2, 3, 4, 5),
		waits + then + ids + "tail('s' || '', " + last + " + 1)" + upTo5 + then + ids + "s":                                                             warned(-2, 1, 2, 3, 4, 5),
		ids + "s" + then + ids + "tail('s', " + last + " + 1)" + upTo5 + then + waits:                                                                   quiet(-2, 1, 2, 3, 4, 5),
		waits + then + ids + "tail('s', " + listed + ")" + upTo5:                                                                                        warned(-2, 4, 5),
		waits + then + ids + "tail('s', (SELECT " + last + " + 1))" + upTo5:                                                                             warned(-2, 5),
		ids + "tail('s', 1) WHERE entry_id >= -(" + waits + ") AND entry_id <= " + last:                                                                 warned(2, 3, 4),
		ids + "s WHERE entry_id <= " + marked + then + paged + then + ids + "tail('s', " + marked + " + 1)" + upTo5:                                     warned(-2, 1, 2, 3, 4, 5),
		"(" + waits + then + ids + "s LIMIT 9)" + then + "(" + ids + "tail('s' || '')" + upTo5 + " ORDER BY 1)":                                         quiet(-2, 1, 2, 3, 4, 5),
		waits + then + ids + "tail('s', 1)" + upTo5 + " AND entry_id + 0 = " + marked:                                                                   quiet(-2, 4),
		waits + then + "(" + ids + "tail('s' || '', 1) LIMIT " + marked + ")":                                                                           warned(-2, 1, 2, 3, 4),
		paged + then + "(" + ids + "tail('s', 3)" + upTo5 + " EXCEPT SELECT id FROM done)":                                                              quiet(-2, 3, 5),
		waits + then + ids + "walle.read('s', " + follows + ", until => " + last + ") WHERE k > 0" + then + ids + "tail('s', " + last + " + 1)" + upTo5: warned(-2, 1, 2, 3, 4, 5),
		"(" + ids + "s" + then + ids + "tail('s' || '', " + last + " + 1)" + upTo5 + ") ORDER BY 1":                                                     quiet(1, 2, 3, 4, 5),
		ids + "walle.read('s') WHERE k > 0" + then + waits + then + ids + "tail('s', " + last + " + 1)" + upTo5:                                         warned(-2, 1, 2, 3, 4, 5),
		waits + then + ids + "tail('s', " + marked + ")" + then + "SELECT -entry_id FROM tail('s', " + marked + ") LIMIT 5":                             warned(-5, -4, -2, 4, 5),
		waits + then + ids + "walle.read('s', " + follows + ", until => " + last + ") WHERE k > 0" + then + ids + "tail('s')" + upTo5:                   warned(-2, 1, 2, 3, 4, 5),
		ids + "s" + then + ids + "walle.read('s', " + listed + ", " + follows + ", until => 3) WHERE k > 0":                                             warned(1, 2, 3),
		ids + "tail('s', " + last + " + 1)" + upTo5 + then + waits + then + ids + "tail('s', 1) WHERE entry_id <= " + last:                              warned(-2, 1, 2, 3, 4, 5),
		ids + "tail('s')" + upTo5 + then + ids + "walle.read('s', " + follows + ", until => " + listed + ") WHERE k > 0":                                warned(1, 2, 3, 4, 5),
		ids + "s" + then + "(" + ids + "tail('s', 1)" + upTo5 + " OFFSET " + listed + ")":                                                               warned(1, 2, 3, 4, 5),
		waits + then + ids + "unnest('{s}'::text[]) name, LATERAL (" + ids + "tail(name) LIMIT 1) t":                                                    warned(-2, 5),
		ids + "s" + then + waits + then + ids + "unnest('{s}'::text[]) name, LATERAL (" + ids + "tail(name) LIMIT 1) t":                                 warned(-2, 1, 2, 3),
		"SELECT (" + ids + "tail('s') WHERE k > n LIMIT 1) FROM generate_series(1, 2) n":                                                                warned(3, 5),
		"SELECT unnest(ARRAY(" + ids + "tail('s', 1) LIMIT " + listed + "))" + then + ids + "tail('s')" + upTo5:                                         warned(1, 2, 3, 4, 5),
		waits + then + "SELECT (" + ids + "tail('s') LIMIT 1)":                                                                                          warned(-2, 5),
		"SELECT (" + ids + "tail('s' || '') LIMIT 1)":                                                                                                   warned(3),
		"INSERT INTO done VALUES ((" + ids + "tail('s' || '') LIMIT 1)) RETURNING id":                                                                   warned(3),
		waits + then + ids + "tail('s', (SELECT 4))" + upTo5:                                                                                            quiet(-2, 4, 5),
		waits + then + ids + "tail('s')" + upTo5:                                                                                                        quiet(-2, 3, 4, 5),
		ids + "walle.read('s', " + last + ", " + follows + ", until => 5) WHERE k > 0":                                                                  quiet(3, 4, 5),
		ids + "tail('s', " + last + " + 1)" + upTo5 + then + "SELECT -id FROM tail('done', " + marked + ") WHERE entry_id <= 2":                         quiet(-4, -1, 3, 4, 5),
	} {
		runCase(t, query, func(t *testing.T) {
			var hazards []string
			writer, reader := tailScene(t, notingHazards(&hazards))
			exec(t, reader, "SET strict = on")
			defer execLater(t, writer, "INSERT INTO s VALUES (7), (7)", "INSERT INTO done VALUES (4)", "INSERT INTO s VALUES (7)")()
			rows, _ := reader.Query(t.Context(), query)
			got, err := pgx.CollectRows(rows, pgx.RowTo[int])
			slices.Sort(got)
			if err != nil || !slices.Equal(got, want.ids) {
				t.Errorf("got %d, want %d: %v", got, want.ids, err)
			}
			if slices.Contains(hazards, "late_tail") != want.warned {
				t.Errorf("the hazards are %q", hazards)
			}
		})
	}
}

// A wait in one part of an INSERT counts for its later parts.
func TestTailInReturningAfterWait(t *testing.T) {
	const next = " RETURNING (SELECT k FROM tail('s') LIMIT 1)"
	for query, want := range map[string][]int{
		"INSERT INTO done VALUES (0), (0)" + next:                                          {3, 4},
		"INSERT INTO done VALUES ((SELECT k FROM tail('s') LIMIT 1))" + next:               {4},
		"INSERT INTO done SELECT k FROM tail('s') LIMIT 1" + next:                          {4},
		"INSERT INTO done SELECT k FROM walle.read('s', '2', wait => '9s') LIMIT 1" + next: {4},
		"INSERT INTO done VALUES (length(pg_sleep(1.5)::text))" + next:                     {3},
		"INSERT INTO done VALUES (0) RETURNING (SELECT 3 FROM pg_class LIMIT 1)":           {3},
	} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, reader, "SELECT FROM tail('s', 1) LIMIT 1")
			defer execLater(t, writer, "INSERT INTO s VALUES (3)", "INSERT INTO s VALUES (4)")()
			rows, _ := reader.Query(t.Context(), query)
			if got, err := pgx.CollectRows(rows, pgx.RowTo[int]); err != nil || !slices.Equal(got, want) {
				t.Errorf("got %d, want %d: %v", got, want, err)
			}
		})
	}
}

// A part that may wait must not separate a history from its tail.
func TestTailMeetsHistoryBesideWait(t *testing.T) {
	const (
		ids, then = "SELECT entry_id FROM ", " UNION ALL "
		waits     = "SELECT id FROM walle.read('done', '1', wait => '10ms') WHERE id > 0"
		last      = "(SELECT max(entry_id) FROM s)"
		first     = "(SELECT id FROM tail('done', 1) LIMIT 1)"
		listed    = "(SELECT tail_entry_id FROM walle.streams WHERE name = 's')"
	)
	for query, warns := range map[string]bool{
		ids + "s" + then + waits + then + ids + "tail('s', " + listed + " + 1)":                                                                   true,
		ids + "walle.read('s') WHERE k > 0" + then + waits + then + ids + "tail('s' || '', " + last + " + 1)":                                     true,
		ids + "s" + then + ids + "tail('s', " + listed + " + 1)" + then + waits:                                                                   true,
		ids + "s" + then + ids + "tail('s', " + last + " + 1)" + then + waits:                                                                     false,
		ids + "s" + then + ids + "tail('s', " + last + " + 1)" + then + "SELECT 0 FROM " + first + " a, " + first + " b WHERE a.id <> b.id":       false,
		ids + "walle.read('s', continuous => true, wait => '9s', until => " + last + ") WHERE k > 0" + then + ids + "tail('s', " + last + " + 1)": true,
	} {
		runCase(t, query, func(t *testing.T) {
			var hazards []string
			writer, reader := tailScene(t, notingHazards(&hazards))
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			exec(t, writer, "INSERT INTO s VALUES (7), (7)")
			wantFetched(t, reader, 1, 2, 3, 4)
			if (hazards != nil) != warns {
				t.Errorf("the hazards are %q", hazards)
			}
		})
	}
}

// DECLARE must not wait for a page from which a branch computes its start.
func TestDeclareDoesNotAwaitStart(t *testing.T) {
	const (
		page = "WITH p AS (SELECT entry_id FROM walle.read('s', '2', wait => '2s') WHERE k > 0) "
		tail = "SELECT entry_id FROM tail('s', (SELECT max(entry_id) + 1 FROM p))"
	)
	for _, query := range []string{page + "TABLE p UNION ALL " + tail, page + tail + " UNION ALL TABLE p"} {
		runCase(t, query, func(t *testing.T) {
			writer, reader := tailScene(t)
			exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR "+query)
			exec(t, writer, "INSERT INTO s VALUES (7)")
			defer execLater(t, writer, "INSERT INTO s VALUES (7)")()
			wantFetched(t, reader, 3, 4)
		})
	}
}

// A condition on several tails must not drop the first entries of the stream that its subquery reads.
func TestLowerLimitOfUnitedTails(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		writer, reader := tailScene(t)
		exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR SELECT * FROM (SELECT id FROM tail('done') UNION ALL SELECT k FROM tail('s')) u "+
			"WHERE id > (SELECT max(id) FROM done)")
		exec(t, writer, "INSERT INTO done VALUES (8)", "INSERT INTO s VALUES (5)")
		wantFetched(t, reader, 5, 8)
	})
}

// A WITH query with several readers keeps the snapshot of a stream for which another branch has waited.
func TestSharedWithAfterWait(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		var hazards []string
		writer, reader := tailScene(t, notingHazards(&hazards))
		exec(t, reader, "BEGIN", "DECLARE c CURSOR FOR WITH m AS (SELECT max(id) FROM done) "+
			"SELECT count(*) FROM tail('done', 1) WHERE entry_id <= 2 UNION ALL SELECT a.max FROM tail('s', 1), m a, m b")
		exec(t, writer, "INSERT INTO done VALUES (4)")
		wantFetched(t, reader, 1, 1, 2)
		if !slices.Equal(hazards, []string{"tail_reads_itself"}) {
			t.Errorf("the hazards are %q", hazards)
		}
	})
}
