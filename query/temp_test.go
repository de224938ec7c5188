package query

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/tempfile"
	"github.com/walle-log/walle/tools/longtest"
)

// randomTypes are the columns of a randomTable, and what their values are made of.
var randomTypes = []struct {
	name, typ string
	value     func(*rand.Rand) string
}{
	{"i", "int", func(r *rand.Rand) string { return fmt.Sprint(r.IntN(2000) - 1000) }},
	{"few", "bigint", func(r *rand.Rand) string { return fmt.Sprint(r.IntN(3)) }},
	{"t", "text", func(r *rand.Rand) string { return strings.Repeat(string(rune('a'+r.IntN(3))), r.IntN(400)) }},
	{"b", "boolean", func(r *rand.Rand) string { return fmt.Sprint(r.IntN(2) == 0) }},
	{"f", "float8", func(r *rand.Rand) string { return fmt.Sprint(r.NormFloat64()) }},
	{"n", "numeric", func(r *rand.Rand) string { return fmt.Sprintf("%d.%02d", r.IntN(2000)-1000, r.IntN(100)) }},
	{"at", "timestamptz", func(r *rand.Rand) string { return fmt.Sprintf("2024-03-01 10:%02d:00+00", r.IntN(60)) }},
	{"v", "interval", func(r *rand.Rand) string { return fmt.Sprintf("%d days %d hours", r.IntN(40), r.IntN(30)-15) }},
	{"a", "text[]", func(r *rand.Rand) string { return fmt.Sprintf("{x,NULL,%d}", r.IntN(50)) }},
	{"j", "jsonb", func(r *rand.Rand) string { return fmt.Sprintf(`{"a": [1.50, null, "x%d"], "b": true}`, r.IntN(50)) }},
	{"u", "uuid", func(r *rand.Rand) string { return fmt.Sprintf("00000000-0000-0000-0000-%012d", r.IntN(99)) }},
}

// randomTable has rows of all types. A tenth of its values is null.
func randomTable(name string, oid OID, r *rand.Rand, rows int) relation.Relation {
	desc := &relation.Desc{Schema: "public", Name: name, OID: oid, Kind: relation.KindTable, EntryID: -1, AppendedAt: -1}
	codec := datum.NewCodec(datum.DefaultStyle(), nil)
	list := make([][]Value, rows)
	for _, c := range randomTypes {
		p, err := PlanText("select null::"+c.typ, memEnv())
		if err != nil {
			panic(err)
		}
		t := p.Columns()[0].Type
		desc.Columns = append(desc.Columns, relation.Column{Name: c.name, Type: t})
		for i := range list {
			v := Value{}
			if r.IntN(10) > 0 {
				if v, err = codec.Parse(t, datum.TextFormat, []byte(c.value(r))); err != nil {
					panic(err)
				}
			}
			list[i] = append(list[i], v)
		}
	}
	return relation.TableFunc(desc, func(context.Context) ([][]Value, error) { return list, nil })
}

type tableResolver struct {
	memResolver
	tables []relation.Relation
}

func (t tableResolver) Relation(schema, name string) (relation.Relation, bool) {
	for _, r := range t.tables {
		if r.Desc().Schema == schema && r.Desc().Name == name {
			return r, true
		}
	}
	return nil, false
}

// spilling is an environment in which next to nothing fits into memory.
func spilling(t *testing.T, r relation.Resolver) (env Env, grown *int) {
	grown = new(int)
	temp := tempfile.NewSpace(t.TempDir(), func() (int64, error) { *grown++; return 1 << 30, nil })
	t.Cleanup(func() {
		if used := temp.Used(); used != 0 {
			t.Errorf("%d bytes of files are left", used)
		}
	})
	return Env{Resolver: r, Session: newMemSession(), WorkMem: 64 << 10, Temp: temp}, grown
}

// TestSpilling_Slow fails where a query answers otherwise when its rows do not fit into work_mem.
func TestSpilling_Slow(t *testing.T) {
	longtest.Slow(t)
	r := rand.New(rand.NewPCG(0, 0))
	resolver := tableResolver{tables: []relation.Relation{
		randomTable("x", 1, r, 2200), randomTable("y", 2, r, 2500), randomTable("small", 3, r, 50), randomTable("none", 4, r, 0),
	}}
	for _, sql := range []string{
		"select * from x join y using (i)",
		"select * from x left join y using (i)",
		"select * from x right join y on x.i = y.i and x.n < y.n",
		"select * from x full join y on x.t = y.t and x.b",
		"select * from x full join y on x.a = y.a and x.v = y.v",
		"select x.i, y.i from x join y on x.few = y.few and x.i = y.i + 1",
		"select x.i, y.t from x full join y on x.few = y.few and x.b = y.b and x.i < y.i - 1990",
		"select x.i, y.t from x full join y on x.i > y.i + 1900",
		"select x.i, y.t from x left join y on x.i > y.i + 1990",
		"select x.i, y.t from x right join y on x.i > y.i + 1990",
		"select * from small full join y using (i)",
		"select * from y full join small using (i)",
		"select * from x full join none using (i)",
		"select * from none right join x using (i)",
		"select x.i, y.j, z.u from x join y using (i) left join x z on z.u = y.u and z.i = x.i + 5",
		"select * from x order by t, i desc",
		"select * from x order by few, n nulls first limit 700 offset 3",
		"select * from x order by few, n limit 5",
		"select distinct i, few, t from x",
		"select distinct a, j, t from x",
		"select distinct on (i) i, t from x order by i, t, n",
		"select distinct on (i, b) i, t from x order by i",
		"select i, t from x union select i, t from y",
		"select t, few from x intersect select t, few from y",
		"select i from x intersect all select i from y",
		"select i, b, few, n, at from x except select i, b, few, n, at from y",
		"select few, t from x except all select few, t from y",
		"select i, b from small except select i, b from y",
		"select i, b from x except select i, b from small",
		"select i, count(*), sum(n), min(at), max(v) from x group by i",
		"select t, j, count(*) from x group by t, j having count(*) < 9",
		"select i, array_agg(t order by n, t), count(distinct u), array_agg(distinct few) from x group by i",
		"select few, b, i, grouping(few, b, i), count(*) from x group by rollup (few, b, i, t)",
		"select i, array_agg(t order by t), count(distinct (select n)) from x group by rollup (few + 1, i)",
		"select count(distinct t), count(distinct n), sum(distinct i), array_agg(distinct i) from x",
		"select string_agg(left(t, 1), '' order by n, i, t) from x",
		"select i, t, n, json_object_agg(coalesce(i, 0), t), jsonb_object_agg(coalesce(i, 0), t), jsonb_agg(t) from x group by i, t, n, u",
		"select mode() within group (order by t), percentile_disc(0.7) within group (order by t) from x",
		"select percentile_disc(array[0.5, null, 1, 0, 0.1]) within group (order by t desc) from x",
		"select percentile_cont(array[0.5, 0.123]) within group (order by n::float8), percentile_cont(0.3) within group (order by v) from x",
		"select rank('b', 1) within group (order by t, i), dense_rank('b') within group (order by t) from x",
		"select percent_rank('b') within group (order by t), cume_dist('b') within group (order by t) from x",
		"select i, (select count(*) from x join y using (i) where x.few = small.few) from small limit 3",
		"with w as (select i, t, n from x) select a.i, b.n, a.t from w a join w b on a.i = b.i and a.n > b.n",
		"with w as materialized (select * from x) select * from w union all select * from w",
		"with recursive w as (select i, t, 0 as step from x union all select i + 1, t, step + 1 from w where step < 4) select * from w",
		"with recursive w as (select i % 5 as i, b from x union select i + 1, b from w where i < 60) select * from x left join w using (i) order by t",
		"select i, row_number() over (order by i, t, n), lag(t, 700) over (order by i, t, n) from x",
		"select i, sum(n) over (partition by few order by i), rank() over (partition by few order by i), ntile(7) over (order by n, i, t) from x",
		"select i, count(*) over (), last_value(t) over (order by i, t), first_value(t) over (partition by few order by i, t) from x",
		"select i, count(t) over (order by i groups between 3 preceding and 40 following exclude ties) from x",
		"select i, sum(i) over (order by i range between 100 preceding and 7 following) from x",
		"select i, array_agg(i) over (partition by b order by i, t, n rows between 3 preceding and 1 following) from x",
		"select i, cume_dist() over (order by i desc nulls last), percent_rank() over (partition by b order by i desc) from x",
	} {
		ample := ask(Env{Resolver: resolver, Session: newMemSession()}, sql)
		env, grown := spilling(t, resolver)
		little := ask(env, sql)
		if ample.err != nil || little.err != nil {
			t.Errorf("%s\n%v, with little memory %v", sql, ample.err, little.err)
			continue
		}
		one, other := resultOf(ample, sql), resultOf(little, sql)
		if !slices.Equal(one, other) {
			t.Errorf("%s\n%d rows, with little memory %d", sql, len(one), len(other))
		}
		if fits := strings.Contains(sql, "small") || strings.Contains(sql, "none") || strings.Contains(sql, "limit 5"); !fits && *grown == 0 {
			t.Errorf("%s\nneeded no file", sql)
		}
	}
}

// resultOf lists the rows, sorted unless the statement sorts them.
func resultOf(a answer, sql string) []string {
	list := mapped(a.rows, func(row []string) string { return strings.Join(row, "|") })
	if !strings.Contains(sql, "from x order by") {
		slices.Sort(list)
	}
	return list
}

// TestSpillingErrors fails where what goes wrong with a file is not the statement's error.
func TestSpillingErrors(t *testing.T) {
	const sql = "select count(*) from generate_series(1, 100000) a join generate_series(1, 100000) b on a = b"
	closed, dir := errors.New("disk gone"), t.TempDir()
	for _, c := range []struct {
		name, code string
		temp       *tempfile.Space
	}{
		{"no directory", "58030", tempfile.NewSpace("/nonexistent", func() (int64, error) { return 1 << 30, nil })},
		{"no room", "53100", tempfile.NewSpace(dir, func() (int64, error) { return 0, nil })},
		{"unknown room", "58030", tempfile.NewSpace(dir, func() (int64, error) { return 0, closed })},
		{"enough", "", tempfile.NewSpace(dir, func() (int64, error) { return 1 << 30, nil })},
	} {
		env := memEnv()
		env.WorkMem, env.Temp = 64<<10, c.temp
		if a := ask(env, sql); codeOf(a.err) != c.code {
			t.Errorf("%s: %v", c.name, a)
		}
		if files, _ := os.ReadDir(dir); len(files) > 0 || c.temp.Used() != 0 {
			t.Errorf("%s: files are left: %v", c.name, files)
		}
	}
}

// TestSpillingReadsOnce fails where an input is read again because its rows do not fit into work_mem: that takes
// twice as long, and a volatile function has other values the second time.
func TestSpillingReadsOnce(t *testing.T) {
	for _, sql := range []string{
		"select entry_id, count(*), max(appended_at) from s group by 1",
		"select entry_id, term, count(*) from s group by rollup (1, 2)",
		"select distinct entry_id, data from s",
		"select entry_id, rank() over (order by data) from s",
		"with w as (select * from s) select count(*) from w a join w b using (entry_id)",
	} {
		s := newMemStream("s", 1, 5000)
		env, grown := spilling(t, memResolver{streams: []*memStream{s}})
		if a := ask(env, sql); a.err != nil || len(s.scans) != 1 || *grown == 0 {
			t.Errorf("%s\n%d scans, %d files, %v", sql, len(s.scans), *grown, a.err)
		}
	}
}
