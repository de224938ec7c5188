package query

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/tools/longtest"
)

// TestNodeMemory fails where an operator keeps more though the node's statements together have
// reached their bound, or where one is refused because of what is only garbage.
func TestNodeMemory(t *testing.T) {
	for _, sql := range []string{
		"select x from generate_series(1, 10000) x order by x desc",
		"select x, count(*) from generate_series(1, 10000) x group by x",
		"select array_agg(repeat('x', 1000)) from generate_series(1, 10000) x",
		"select count(*) from generate_series(1, 10000) a join generate_series(1, 10000) b on a = b",
	} {
		for _, c := range []struct{ garbage, code string }{{"", "53200"}, {"all of it", ""}} {
			const limit = 1 << 30
			heap, collections := int64(limit), 0
			env := memEnv()
			env.Memory = &memory.Limit{Live: func() int64 { return 0 }, Bytes: limit, Heap: func() int64 { return heap }, Collect: func() {
				collections++
				if c.garbage != "" {
					heap = 0
				}
			}}
			if a := ask(env, sql); codeOf(a.err) != c.code || collections != 1 {
				t.Errorf("%s with %q garbage: %v after %d collections", sql, c.garbage, a.err, collections)
			}
			heap, env.Memory.Bytes = 0, limit
			if a := ask(env, sql); a.err != nil {
				t.Errorf("%s with room: %v", sql, a.err)
			}
		}
	}
}

// TestBeyondWorkMem_Slow fails where a value, or a table that each row may need, has to fit into work_mem, or is not
// refused when the node has no memory left.
func TestBeyondWorkMem_Slow(t *testing.T) {
	longtest.Slow(t)
	x := tableResolver{tables: []relation.Relation{randomTable("x", 1, rand.New(rand.NewPCG(1, 0)), 2200)}}
	for _, sql := range []string{
		"select array_agg(t order by i, t) from x",
		"select few, array_agg(t) from x group by few order by few",
		"select array_agg(distinct t) from x",
		"select array_agg(array[t, '']) from x",
		"select string_agg(t, ',') from x",
		"select string_agg(distinct t, ',') from x",
		"select json_agg(t), jsonb_agg(t) from x",
		"select json_object_agg(coalesce(i, 0), t), jsonb_object_agg(coalesce(i, 0), t) from x",
		"select sum(length(a)) from (select string_agg(t, '') over (order by i, t) from x) s (a)",
		"select sum(cardinality(a)) from (select array_agg(t) over (partition by few order by i, t) from x) s (a)",
		"select array(select t from x)",
		"select count(*) from x where t || 'a' in (select t from x)",
		"select count(*) from x where (t, few) not in (select t, i from x where i < 900)",
		"select count(*) from x where t || 'b' < all (select t from x where t > 'b')",
		"select regexp_split_to_array(repeat('a,', 9000), ',')",
		"select string_to_array(repeat('a,', 9000), ',')",
		"select regexp_matches(repeat('a,', 9000), ',', 'g')",
		"select jsonb_path_query_array(jsonb_agg(t), '$[*]') from x",
		"with recursive w as (select 1 as n union select n + 1 from w where n < 5000) select count(*) from w",
	} {
		ample := ask(Env{Resolver: x, Session: newMemSession()}, sql)
		env, _ := spilling(t, x)
		little := ask(env, sql)
		if ample.err != nil || little.err != nil || !slices.EqualFunc(ample.rows, little.rows, slices.Equal) {
			t.Errorf("%s\n%v, %v, or other rows with a small work_mem", sql, ample.err, little.err)
		}
		const limit = 1 << 30
		env.Memory = &memory.Limit{Live: func() int64 { return 0 }, Bytes: limit, Heap: func() int64 { return limit }, Collect: func() {}}
		if full := ask(env, sql); codeOf(full.err) != "53200" {
			t.Errorf("%s\nwithout memory: %v, want 53200", sql, full.err)
		}
	}
}

// TestJoinIndexMemory fails if the index of a join without keys does not count for its role, if it makes a statement exceed
// a quota, or if it still counts after the join has done without it.
func TestJoinIndexMemory(t *testing.T) {
	const kept = 10_000
	counted := func(on string, quota int64) int64 {
		t.Helper()
		env := memEnv()
		env.Memory = &memory.Limit{Live: func() int64 { return 0 }, Bytes: 1 << 30, Heap: func() int64 { return 0 }, Collect: func() {}}
		role := env.Memory.NewRole(func() memory.Quota { return memory.Quota{Role: "app", Bytes: quota} })
		env.Account = role.NewAccount()
		p, err := PlanText(fmt.Sprintf("select a, b from generate_series(1, %d) a join generate_series(1, %d) b on %s", 2*kept, kept, on), env)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := p.Execute(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer rows.Close()
		for n := int64(1); n <= 10; n++ {
			if !rows.Next(t.Context()) || rows.Row()[0].Int() != n || rows.Row()[1].Int() != n {
				t.Fatalf("on %s, with a quota of %d: row %d is missing: %v", on, quota, n, rows.Err())
			}
		}
		return role.Used()
	}
	plain := counted("a - b = 0", -1)
	for _, on := range []string{"b >= a and b <= a", "b = a or b = -a"} {
		if used := counted(on, -1); used < plain+2*kept*datum.Null.Size() {
			t.Errorf("on %s: %d bytes count with the index, and %d without it", on, used, plain)
		}
		if used := counted(on, 2*plain); used > 2*plain {
			t.Errorf("on %s: %d bytes count with a quota of %d", on, used, 2*plain)
		}
	}
	if used := counted("b = a or a - b = 0", -1); used != plain {
		t.Errorf("%d bytes count after an attempt at an index, want %d", used, plain)
	}
}

// TestValuesAreReserved fails if a value is built in memory that other sessions have reserved, or if its own
// reservation outlasts the statement.
func TestValuesAreReserved(t *testing.T) {
	for _, value := range []string{
		"'x'::char(3000000)", "bpchar('x', 3000000, false)", "'{a,b,c}'::char(1000000)[]",
		"repeat('x', 3000000)", "repeat(repeat('x', 2000), 2000)", "lpad('x', 3000000)", "format('%3000000s', 'x')",
		"replace(repeat('x', 2000), 'x', repeat('y', 2000))", "regexp_replace(repeat('x', 2000), 'x', repeat('y', 2000), 'g')",
		"array_fill(1, array[100000])", "array_to_string(array_fill(1, array[1000]), repeat('x', 3000))",
		"repeat('x', 600000) || repeat('y', 600000)", "jsonb_pretty((repeat('[', 900) || repeat(']', 900))::jsonb)",
		`(select a from json_to_record('{"a": "x"}') t (a char(3000000)))`,
	} {
		env, sql := memEnv(), "select "+value+" is null"
		env.Memory = &memory.Limit{Live: func() int64 { return 0 }, Bytes: 1 << 20, Heap: func() int64 { return 0 }, Collect: func() {}}
		if a := ask(env, sql); a.err != nil {
			t.Errorf("%s alone: %v", value, a.err)
		}
		if err := env.room().Reserve(datum.MaxText); err != nil {
			t.Errorf("after %s: %v", value, err)
		}
		if a := ask(env, sql); codeOf(a.err) != "53200" {
			t.Errorf("%s beside a reservation: %v, want 53200", value, a.err)
		}
	}
}

// TestDroppedValues fails if the values of earlier rows count against a statement.
func TestDroppedValues(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // only the Limit collects garbage
	const sql = "select sum(octet_length(lpad(n::text, 2000000) || 'x')) from generate_series(1, 50) n"
	if err := runUntil(t.Context(), sql); err != nil {
		t.Error(err)
	}
}
