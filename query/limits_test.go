package query

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/tools/longtest"
)

// TestEndless fails where a loop does not look at the context: each of these would run for
// hours.
func TestEndless(t *testing.T) {
	for _, sql := range []string{
		"select count(*) from generate_series(1, 9223372036854775807)",
		"select count(*) from generate_series(1, 100000) a, generate_series(1, 100000) b, generate_series(1, 100000) c",
		"select count(*) from generate_series(1, 1000000) a left join generate_series(1, 1000000) b on a < b",
		"select generate_series(1, 9223372036854775807) offset 9223372036854775806",
		"with recursive t(n) as (select 1 union select (n + 1) % 10 from t) select count(*) from t, generate_series(1, 9223372036854775807)",
		"with recursive t as (select 1 as n union all select n from t) select count(*) from t",
		"select sum(x) over (order by x rows between 500000 preceding and 500000 following) from generate_series(1, 1000000) x",
		"select repeat('a', 10000000) like '%' || repeat('a', 5000000) || 'b%'",
		"select jsonb_path_exists(('[' || repeat('[', 500) || repeat(']', 500) || ']')::jsonb, '$.**.**.**.**.** ? (@ == 1)')",
		"select repeat('a', 50000000) ~ '([a-z]{1,200}b){1,5}c'",
		"select regexp_replace(repeat('a', 50000000), '([a-z]{1,200}b){1,5}c', '')",
		"select regexp_count(repeat('a', 50000000), '(a{1,200}b)?')",
		"select " + nested("array(select %s from (values (1), (2), (3)) v)", "1", 40),
		"select (select count(*) from generate_series(1, 9223372036854775807) b where b > a) from generate_series(1, 10) a",
		"select count(*) from generate_series(1, 1000000) a where a in (select b + 0.5 from generate_series(1, 9223372036854775807) b where b <> a)",
		"select count(*) from generate_series(1, 1000) a where exists (select from generate_series(1, 9223372036854775807) b where b % 2 = a)",
		"select count(*) from generate_series(1, 1000) a where a in (select b from generate_series(1, 9223372036854775807) b)",
	} {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := runUntil(ctx, sql); !errors.Is(err, context.Canceled) {
			t.Errorf("%s\n%v, want that it is cancelled", sql, err)
		}
	}
}

// TestMemory_Slow fails where an operator keeps more than work_mem and has no files, or where a value grows although
// the node has no memory left.
func TestMemory_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct{ sql, code string }{
		{"select x from generate_series(1, 100000000) x order by x desc", "53200"},
		{"select distinct x from generate_series(1, 100000000) x", "53200"},
		{"select x, count(*) from generate_series(1, 100000000) x group by x", "53200"},
		{"select count(*) from generate_series(1, 100000000) a join generate_series(1, 100000000) b on a = b", "53200"},
		{"select array_agg(x) from generate_series(1, 100000000) x", "53200"},
		{"select array_agg(array[x]) from generate_series(1, 100000000) x", "53200"},
		{"select string_agg(x::text, ',') from generate_series(1, 100000000) x", "53200"},
		{"select jsonb_agg(x) from generate_series(1, 100000000) x", "53200"},
		{"select percentile_cont(0.5) within group (order by x) from generate_series(1, 100000000) x", "53200"},
		{"select count(distinct x) from generate_series(1, 100000000) x", "53200"},
		{"select array(select generate_series(1, 100000000))", "53200"},
		{"select 1 in (select generate_series(1, 100000000))", "53200"},
		{"select (1, 1) in (select x, x from generate_series(1, 100000000) x)", "53200"},
		{"select rank() over (order by x) from generate_series(1, 100000000) x", "53200"},
		{"select x from generate_series(1, 100000000) x union select 1", "53200"},
		{"with recursive t as (select 1 as n union all select n from t) select count(*) from t, t as u", "53200"},
		{"with recursive t as (select 1 as n union select n + 1 from t) select count(*) from t", "53200"},
		{"select jsonb_path_query_array(('[' || repeat('[', 500) || repeat(']', 500) || ']')::jsonb, '$.**.**.**')", "53200"},
		{"select " + strings.Repeat("repeat('x', 100000000), ", 10) + "1", "54000"},
		{"select repeat('x', 2000000000)", "54000"},
		{"select bpchar('x', 2000000000, false)", "54000"},
		{"select array_fill(0, array[100000, 100000])", "54000"},
		{"select string_to_array(repeat('a,', 10000000), ',')", "53200"},
		{"select regexp_split_to_array(repeat('a,', 10000000), ',')", "53200"},
		{"select regexp_matches(repeat('a,', 10000000), ',', 'g')", "53200"},
		{"select ('[' || repeat('1,', 3000000) || '1]')::jsonb", "53200"},
	} {
		err := runUntil(t.Context(), c.sql)
		if codeOf(err) != c.code {
			t.Errorf("%s\n%v, want %s", c.sql, err, c.code)
		}
	}
}

// TestGrowth_Slow fails where a short statement builds a value of gigabytes, or one whose text would have them.
func TestGrowth_Slow(t *testing.T) {
	longtest.Slow(t)
	list := func(item string, n int) string { return strings.Repeat(item+", ", n-1) + item }
	nest := func(before, inner, after string, n int) string {
		return strings.Repeat(before, n) + inner + strings.Repeat(after, n)
	}
	for _, c := range []struct{ sql, code string }{
		{"select " + list("'x'::char(10000000)", 100), "54000"},
		{"select concat(" + list("'x'::char(10000000)", 100) + ")", "53200"},
		{"select array[" + list("'x'::char(15000)", 9000) + "]", "53200"},
		{"select 0 in (" + list("1e-16000", 5000) + ")", "53200"},
		{"select 0 in (" + list("'1e-16000'::numeric", 5000) + ")", "53200"},
		{"select '[" + list("1e131000", 5000) + "]'::jsonb", "53200"},
		{"select '{" + list("1e-16000", 5000) + "}'::numeric[]", "53200"},
		{"select '$[" + list("1e-16000", 5000) + "]'::jsonpath", "54000"},
		{"select array_fill('1e-16000'::text, array[5000])::numeric[]", "53200"},
		{"select array_fill(repeat('x', 10000), array[1000000])", "53200"},
		{"select array_replace(array_fill(''::text, array[2000]), '', repeat('x', 1000000))", "53200"},
		{"select length(lpad('', 60000000, '𝄞'))", "54000"},
		{"select " + nest("row(", "1", ")", 32) + "::text", "54000"},
		{"select " + nest("row(", "'a b'", ")::text", 40), "53200"},
		{"select " + nest("to_json(row(", "'a b'", "))::text", 40), "53200"},
		{"select " + nest("(select x * x from (select ", "99999::numeric", ") t(x))", 30), "22003"},
	} {
		if err := runUntil(t.Context(), c.sql); codeOf(err) != c.code {
			t.Errorf("%.80s\n%.200v, want %s", c.sql, err, c.code)
		}
	}
	// Here the node has memory enough.
	for _, text := range []string{
		"encode(repeat('x', 40000000)::bytea, 'hex')",
		"array_to_string(array_fill(1, array[2000]), repeat('x', 1000000))",
		"regexp_replace(repeat('x', 1000000), '.+', repeat('\\&', 2000))",
		"jsonb_pretty('" + nest("[", list("1", 10000), "]", 5000) + "')",
	} {
		if _, err := evalText(t.Context(), "length("+text+")"); codeOf(err) != "54000" {
			t.Errorf("%.80s: %v, want 54000", text, err)
		}
	}
}

// runUntil runs a statement to its end with a small work_mem, on a node with little more memory.
func runUntil(ctx context.Context, sql string) error {
	env := memEnv()
	env.WorkMem, env.Memory = 4<<20, memory.NewLimit(0, 0)
	env.Memory.Collect() // or the garbage of earlier statements would become room
	env.Memory.Bytes = env.Memory.Heap() + (16 << 20)
	p, err := PlanText(sql, env)
	if err != nil {
		return err
	}
	return runToEnd(ctx, p)
}

// The text of a type comes from a value, so its size was not checked before PostgreSQL's parser reads it.
func TestLongTypeName(t *testing.T) {
	for _, sql := range []string{
		"select repeat('(', 1000000)::regtype", "select to_regtype(repeat('a.', 1000000))", "select ('now(' || repeat('[', 1000000) || ')')::regprocedure",
	} {
		if a := ask(memEnv(), sql); codeOf(a.err) != "42601" {
			t.Errorf("%s: %.100v", sql, a.err)
		}
	}
}
