package query

import (
	"fmt"
	"math"
	"testing"

	"github.com/walle-log/walle/query/datum"
)

// plannerCase is a query of one value over the stream s, which has 2000 entries, of which the first 100 were trimmed.
type plannerCase struct {
	sql, want string
	most      int64 // entries read
}

const keptEntries = 1900

func (c plannerCase) check(t *testing.T, env Env) {
	t.Helper()
	s := newMemStream("s", 1, 2000)
	s.trimmed, env.Resolver = 100, memResolver{streams: []*memStream{s}}
	if env.Session == nil {
		env.Session = newMemSession()
	}
	a := ask(env, c.sql)
	got := codeOf(a.err)
	if a.err == nil {
		got = a.rows[0][0]
	}
	if got != c.want || s.scanned > c.most {
		t.Errorf("%s\n%s after %d entries, want %s after at most %d: %v", c.sql, got, s.scanned, c.want, c.most, a.err)
	}
}

// TestWhereToRead fails if a condition reads more than it needs, loses rows, or changes whether trimmed entries are an error.
func TestWhereToRead(t *testing.T) {
	for _, c := range []plannerCase{
		{"s where now() is null or entry_id > 1990", "10", 10},
		{"s where now() is not null or entry_id > 1990", "1900", keptEntries},
		{"s where now() is null or entry_id = 5", "0", 0},
		{"s where entry_id between 5 and 103 or entry_id > 1998", "5", 5},
		{"s where entry_id > 5 and (entry_id = 300 or entry_id > 1998)", "22023", 0},
		{"s where not (entry_id > 102 and entry_id <= 1999)", "3", 3},
		{"s where (entry_id, term) > (1998, 0)", "3", 3},
		{"s where not (entry_id, term) > (102, 999)", "2", 2},
		{"s where case when now() is null then true else entry_id = 200 end", "1", 1},
		{"s where entry_id > 0 or entry_id = 1 / (length(current_user) - 8)", "1900", keptEntries},
		{"s x join s e on e.entry_id between x.entry_id - 5 and x.entry_id + 5 where x.entry_id = 102", "7", 8},
		{"s e join s x on e.entry_id > x.entry_id where x.entry_id = 1995", "5", 6},
		{"s left join (values (200)) v(id) on entry_id between id and id + 1", "1900", keptEntries},
		{"(values (200), (null), (900)) v(id) left join s on entry_id between id and id + 1", "5", 4},
		{"s join (values (200), (1998)) a(id) on entry_id > id join (values (1998)) b(id) using (id)", "2", 2},
		{"s join (values (200), (1998)) a(id) on entry_id > id left join (values (1998)) b(id) using (id)", "1802", 1800},
	} {
		c.sql = "select count(*) from " + c.sql
		c.check(t, Env{})
	}
}

// TestSimplify fails if rows or columns that nobody wants are computed, or a copy of a condition changes a result.
func TestSimplify(t *testing.T) {
	const fields = "with e as (select entry_id, entry_id % 2 as odd, 10 / (entry_id % 2) as v from s) "
	for _, c := range []plannerCase{
		{fields + "select sum(v) from e where odd = 1", "9500", keptEntries},
		{fields + "select sum(v) filter (where odd = 1) from e", "9500", keptEntries},
		{fields + "select sum(v) filter (where odd = 0) from e", "22012", keptEntries},
		{fields + "select case when odd = 1 then v end from e", "10", keptEntries},
		{fields + "select sum(v) from e join (values (1)) w(odd) using (odd)", "9500", keptEntries},
		{fields + "select v from e join (values (0)) w(odd) using (odd)", "22012", keptEntries},
		{fields + ", f as (select * from e) select max(odd) from f", "1", keptEntries},
		{fields + "select count(*) from e where v > 0", "22012", keptEntries},
		{fields + "select sum((select v)) from e where entry_id in (5, 201)", "10", 1},
		{fields + "select count(*) from e, generate_series(1, v) where entry_id = 201", "10", 1},
		{"with e as (select * from s) select entry_id from e order by appended_at desc limit 1", "2000", 1},
		{"with e as (select s.* from s join (values (30)) v(t) on term = t) select count(*) from e where 9 / (term - 31) < 0",
			"4", keptEntries},
		{"select sum(c) from (select x, count(*) c from (values (1.0), (1.00)) v(x) group by x) g where x::text = '1.0'", "2", 0},
		{"select count(*) from (select x + 0 y from (values (1)) v(x) group by rollup (x)) g where y is null", "1", 0},
		{"select current_setting('a.b') from (select set_config('a.b', 'set', false)) unused", "set", 0},
	} {
		c.check(t, Env{})
	}
}

// TestJoinPlanning fails, or does not end, if a join or a correlated subquery takes quadratic time.
func TestJoinPlanning(t *testing.T) {
	const n = "generate_series(1, 20000)"
	for _, c := range []plannerCase{
		{"select count(*) from " + n + " a, " + n + " b, " + n + " c where a = c and b = c + 1", "19999", 0},
		{"select count(*) from " + n + " a, " + n + " b, " + n + " c where c::text::int = a and b = c", "20000", 0},
		{"select sum(a - b) from " + n + " a cross join " + n + " b join " + n + " c on a = c and b = c + 1", "-19999", 0},
		{"select count(*) from " + n + " a, " + n + " b where a = b and a > 5 or a = b and b < 3", "19997", 0},
		{"select count(*) from " + n + " a where a > (select avg(b) from " + n + " b where b % 2 = a % 2)", "10000", 0},
		{"select count(*) from s a where not exists (select from s where term = a.term and entry_id > a.entry_id)",
			"475", 5 * keptEntries},
		{"select count(*) from (values (1)) a(x), (values (1)) b(x), (values (1, '1'), (2, 'no')) c(x, y), (values (1)) d(x) " +
			"where b.x = c.x and c.y::int = d.x and a.x = d.x", "1", 0},
		{"select count(*) from (values (1)) a(x), (values (201)) b(x), s where a.x < term and b.x = entry_id and 1 / (term - 30) = 0",
			"1", 1},
		{"select sum((select sum((select count(*) from generate_series(1, 99) g where g > a + b)) from (values (1), (1)) v(b))) " +
			"from generate_series(1, 2) a", "386", 0},
		{"select sum((select sum((select count(*) from s where entry_id % 100 > a / 9 + b)) from (values (1), (2)) v(b))) " +
			"from generate_series(8, 10) a", "11039", 6 * keptEntries},
	} {
		c.check(t, Env{})
		tiny, _ := spilling(t, nil)
		c.check(t, tiny)
	}
}

// TestPlannerSettings fails if a setting does not turn its step off.
func TestPlannerSettings(t *testing.T) {
	for setting, sql := range map[string]string{
		"enable_simplify":      "with e as (select * from s) select 1 from e where entry_id = 5",
		"enable_narrowing":     "select 1 from s where entry_id < 2 or entry_id > 9",
		"enable_join_planning": "select (select count(*) from s where term = g) from generate_series(1, 200) g",
	} {
		read := func(value string) int64 {
			env := memEnv()
			env.Session.(*memSession).settings[setting] = value
			ask(env, sql)
			return env.Resolver.(memResolver).streams[0].scanned
		}
		if on, off := read("on"), read("off"); on == 0 || on >= off {
			t.Errorf("%s: %d entries are read with it, and %d without", setting, on, off)
		}
	}
}

// TestTimesOfClocks fails if a condition on a date or a truncated time rules out an entry that satisfies it, also where
// the clocks change at midnight, or if it does not limit the times.
func TestTimesOfClocks(t *testing.T) {
	days := map[string]string{"UTC": "2024-03-01", "America/Havana": "2023-11-05", "America/Sao_Paulo": "2017-10-15",
		"America/New_York": "2023-11-05"}
	clocks := []string{"appended_at::date", "appended_at::timestamp", "date_trunc('day', appended_at)",
		"date_trunc('hour', appended_at)", "date_trunc('week', appended_at)"}
	for zone, date := range days {
		env := memEnv()
		env.Session.(*memSession).settings["timezone"] = zone
		for _, shown := range clocks {
			for op := range operators {
				for _, offset := range []string{"- 1", "+ 0", "+ 1"} {
					checkTimes(t, env, fmt.Sprintf("%s %s date '%s' %s", shown, op, date, offset))
				}
			}
		}
	}
}

func checkTimes(t *testing.T, env Env, sql string) {
	p, err := PlanText("select from s where "+sql, env)
	if err != nil {
		t.Fatal(err)
	}
	scan := p.root.children()[0].(*scanNode)
	f := &frame{row: make([]Value, len(scan.used)), run: newRun(t.Context(), env, nil)}
	span := locator{rel: scan.rel, f: f}.locate(termOf(scan.filter[0], isFixed)).along(byTime).Hull()
	if span.Full() {
		t.Fatalf("%s limits nothing", sql)
	}
	for gap := int64(1); gap < 2*day.Microseconds(); gap += 1800 * datum.MicrosPerSecond {
		for end, outside := range map[int64]int64{span.From: span.From - gap, span.To: span.To + gap} {
			if end == math.MinInt64 || end == math.MaxInt64 {
				continue
			}
			f.row[scan.rel.Desc().AppendedAt] = datum.Micros(outside)
			if v, err := scan.filter[0].eval(f); err != nil || v.IsTrue() {
				t.Fatalf("%s rules out %v: %v", sql, datum.TimeOf(outside), err)
			}
		}
	}
}

// TestDistinctOnStopsHints fails if a condition changes which row of its group DISTINCT ON keeps.
func TestDistinctOnStopsHints(t *testing.T) {
	plannerCase{"select count(*) from (select distinct on (entry_id % 2) entry_id from s order by entry_id % 2, entry_id) d " +
		"where entry_id = 500", "0", keptEntries}.check(t, Env{})
}

// TestPostponedSubqueries fails if a subquery of the select list runs for a row that the query drops, or reads another
// row than its own. Each run reads one entry.
func TestPostponedSubqueries(t *testing.T) {
	const (
		next  = "(select entry_id from s where entry_id = id + 1)"
		rows  = " from (select g as id, g * 7 % 500 as place, g % 3 as kind from generate_series(201, 700) g) v"
		first = "select id, place, " + next + " as n" + rows
	)
	for _, c := range []plannerCase{
		{first + " order by place limit 2", "501 644", 2},
		{first + " order by -place, id limit 2 offset 497", "287 644", 2},
		{first + " order by kind, place fetch first 2 rows with ties", "430 502", 2},
		{first + " order by place / 2 fetch first 1 row with ties", "501 644", 2},
		{first + " offset 498", "700 701", 2},
		{"select distinct on (kind) " + next + " as n" + rows + " order by kind, place", "430 644 501", 3},
		{"select " + next + " as n" + rows + " group by id order by sum(place) limit 2", "501 644", 2},
		{"select " + next + " + rank() over (order by id) as n" + rows + " order by place limit 1", "801", 1},
		{"select n from (" + first + ") w order by place limit 2", "501 644", 2},
		{"select n from (" + first + " order by place) w limit 2", "501 644", 2},
		{"with w as (" + first + ") select n from w order by place limit 1 offset 1", "644", 1},
		{"select " + next + " + " + next + " as n, " + next + rows + " order by 2 desc limit 2", "1402 1400", 504},
		{"select (select " + next + rows + " order by place limit 1 offset k) as n from (values (0), (1)) o(k)", "501 644", 2},
		{"select case when kind > 0 then " + next + " + inverse else 0 end as n from (select *, 2 / kind as inverse" + rows +
			") w order by place limit 4", "502 646 289 0", 3},
		{"select (select 1 / (id - 500)) as n" + rows + " order by place limit 1", "22012", 0},
	} {
		c.sql = "select string_agg(n::text, ' ') from (" + c.sql + ") kept"
		c.check(t, Env{})
	}
}

// TestPostponingKeepsRowsSmall fails if a sort keeps a large column that the select list has reduced, or does not use.
func TestPostponingKeepsRowsSmall(t *testing.T) {
	const (
		next = "(select entry_id from s where entry_id = k + 1)"
		rows = " from (select repeat('a', 20000) || g as body, g as k from generate_series(1, 50) g offset 0) d where body like 'a%'"
	)
	for _, sql := range []string{
		"select distinct on (k) k, length(body), " + next + rows + " order by k",
		"select distinct on (k) k, " + next + rows + " order by k",
		"select length(body), n from (select *, " + next + " as n" + rows + ") v order by k limit 45",
		"select n from (select *, " + next + " as n" + rows + ") v order by k limit 45",
	} {
		env, grown := spilling(t, memResolver{streams: []*memStream{newMemStream("s", 1, 100)}})
		if a := ask(env, sql); a.err != nil || *grown > 0 {
			t.Errorf("%s\n%d files, %v", sql, *grown, a.err)
		}
	}
}
