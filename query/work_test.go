package query

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/tools/longtest"
)

// numbered joins the texts of a format for 1 to n. In the format, %[1]d is the number and %[2]d the one before.
func numbered(format string, n int, separator string) string {
	list := make([]string, n)
	for i := range list {
		list[i] = strings.NewReplacer("%[1]d", fmt.Sprint(i+1), "%[2]d", fmt.Sprint(i)).Replace(format)
	}
	return strings.Join(list, separator)
}

// nested puts a form into its own %s.
func nested(form, innermost string, n int) string {
	before, after, _ := strings.Cut(form, "%s")
	return strings.Repeat(before, n) + innermost + strings.Repeat(after, n)
}

// withChain has n WITH queries behind the first, each of which reads c%[2]d. It returns the rows of the last.
func withChain(first, next string, n int) string {
	return fmt.Sprintf("with c0 as (%s), %s select * from c%d", first, numbered("c%[1]d as "+next, n, ", "), n)
}

const (
	unionTwice = "(select a from c%[2]d union select a from c%[2]d)"
	joinTwice  = "(select a from c%[2]d x join c%[2]d y using (a))"
)

// A walk that followed each reader of a WITH query would take 2^40 steps here.
func TestWithQueryIsVisitedOnce(t *testing.T) {
	const first = "select entry_id as a from s where entry_id = 2"
	for _, sql := range []string{
		withChain(first, unionTwice, 40),
		withChain(first, joinTwice, 40),
		"select x.a from (" + withChain(first, joinTwice, 40) + ") x, t, t u where u.entry_id = x.a and t.entry_id = 1",
		"select (select a from (" + withChain(first, unionTwice, 40) + ") x where a = g) from generate_series(2, 2) g",
	} {
		if a := ask(memEnv(), sql); a.err != nil || fmt.Sprint(a.rows) != "[[2]]" {
			t.Errorf("%.100s: %v, %v", sql, a.rows, a.err)
		}
		p, err := PlanText(sql, memEnv())
		if err == nil {
			_, err = p.Analyze(t.Context(), nil)
		}
		if err != nil {
			t.Errorf("EXPLAIN ANALYZE %.100s: %v", sql, err)
		}
	}
}

// WITH queries that depend on an outer row are opened for each reader, all before the first row.
func TestOpeningCanBeStopped(t *testing.T) {
	sql := "select (" + withChain("select g as a", joinTwice, 40) + ") from generate_series(1, 1) g"
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := runUntil(ctx, sql); err != context.Canceled {
		t.Errorf("%v, want that it is cancelled", err)
	}
}

// costlyPlans are short statements whose plans would take hours, or gigabytes.
func costlyPlans() map[string]string {
	text := "'" + strings.Repeat("x", 1<<20) + "'::text"
	columns := "(select " + numbered("1 as a%[1]d", 3000, ", ") + ") v"
	return map[string]string{
		"aggregates":     "select " + nested("(select max(%s) from generate_series(1, 1))", "1", 40),
		"between":        "select " + nested("(true between symmetric false and %s)", "true", 40),
		"stars":          withChain("select 1", "(select *, * from c%[2]d)", 40),
		"whole rows":     "select row(" + numbered("v", 3000, ", ") + ") from " + columns,
		"cross joins":    "select from " + numbered("(select) t%[1]d", 4000, ", "),
		"copies in CASE": "select case " + text + numbered(" when data::text then 1", 500, "") + " end from s order by 1",
		"positions":      "select distinct on (" + numbered("1", 500, ", ") + ") " + text,
		"named windows":  "select row(" + numbered("rank() over w", 500, ", ") + ") window w as (partition by " + text + ")",
		"volatile keys":  "select random() order by " + numbered("random() + %[1]d", 4000, ", "),
		"cubes":          "select from s group by grouping sets (" + numbered("cube ("+numbered("term", 12, ", ")+")", 1000, ", ") + ")",
	}
}

// Names lead deeper than the brackets that the parser counts.
func TestDepthOfNames(t *testing.T) {
	for _, sql := range []string{
		withChain("select 1", "materialized (table c%[2]d)", maxPlanDepth/2),
		fmt.Sprint("select rank() over w", maxPlanDepth, " window w0 as (), ", numbered("w%[1]d as (w%[2]d)", maxPlanDepth, ", ")),
	} {
		if _, err := PlanText(sql, memEnv()); codeOf(err) != "54001" {
			t.Errorf("%.60s: %v, want 54001", sql, err)
		}
	}
}

func TestPlanIsBounded_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, sql := range costlyPlans() {
		if _, err := PlanText(sql, memEnv()); codeOf(err) != "54001" {
			t.Errorf("%s: %.200v, want 54001", name, err)
		}
	}
}

// A plan that is within the fixed bounds must not take a small node beyond its memory.
func TestPlanFitsIntoMemory(t *testing.T) {
	env, looks := memEnv(), 0
	env.Memory = memory.NewLimit(1<<30, 0)
	env.Memory.Collect = func() {}
	env.Memory.Heap = func() int64 {
		looks++
		return int64(looks) << 20
	}
	_, err := PlanText("select "+nested("(true between symmetric false and %s)", "true", 19), env)
	if codeOf(err) != "54001" || looks == 0 || looks > 2000 {
		t.Errorf("%v after %d looks at the heap, want 54001", err, looks)
	}
}

// Each phase of planning has to look at the context. It ends here at a look that the earlier phases do not reach.
func TestPlanningCanBeStopped(t *testing.T) {
	joins := "s s0" + numbered(" join s s%[1]d on s%[1]d.term = s%[2]d.term", 100, "")
	for name, sql := range map[string]string{
		"analysis":           costlyPlans()["aggregates"],
		"implied conditions": "select from " + joins + " where s0.term > 1",
	} {
		ctx, cancel := context.WithCancel(t.Context())
		env, looks := memEnv(), 0
		env.Running = func() context.Context {
			looks++
			if looks == 5000 {
				cancel()
			}
			return ctx
		}
		if _, err := PlanText(sql, env); codeOf(err) != "57014" || looks != 5000 {
			t.Errorf("%s: %v after %d looks, want 57014 after 5000", name, err, looks)
		}
		cancel()
	}
}

func TestManyRecursiveQueries(t *testing.T) {
	sql := "with recursive " + numbered("c%[2]d as (select a + 1 as a from c%[1]d)", 2000, ", ") + ", c2000 as (select 0 as a) table c0"
	if a := ask(memEnv(), sql); a.err != nil || fmt.Sprint(a.rows) != "[[2000]]" {
		t.Errorf("%v, %v", a.rows, a.err)
	}
}

// The indentation of a deep plan grows with the square of its depth.
func TestExplanationIsBounded(t *testing.T) {
	p, err := PlanText(withChain("select 1", "materialized (table c%[2]d)", 4000), memEnv())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Explain(t.Context(), nil); codeOf(err) != "54001" {
		t.Errorf("%v, want 54001", err)
	}
}

// A statement that feeds a value back into itself must not nest it until some recursion overflows the stack.
func TestValueDepthIsBounded(t *testing.T) {
	const doubled = "n * 2 as n, jsonb_set(x, array_fill('0'::text, array[n]), x) as x"
	for _, sql := range []string{
		"with recursive r(n, x) as (select 1, row(1) union all select n + 1, " + nested("row(%s)", "x", 400) +
			" from r where n < 40) select count(x) from r",
		"select x is null from (" + withChain("select 1 as n, '[0]'::jsonb as x", "(select "+doubled+" from c%[2]d)", 15) + ") v",
	} {
		if a := ask(memEnv(), sql); codeOf(a.err) != "54001" {
			t.Errorf("%.80s: %v, want 54001", sql, a.err)
		}
	}
}

// The depths of a path and of its document must not multiply, nor may a filter take the refusal for unknown.
func TestPathIsBounded(t *testing.T) {
	for sql, code := range map[string]string{
		"select (repeat('$[', 300000) || '0' || repeat(']', 300000))::jsonpath": "54001",
		"select jsonb_path_exists((repeat('[', 5000) || repeat(']', 5000))::jsonb, " +
			"('strict $' || repeat('.**{4999}?(exists($', 100) || repeat('))', 100))::jsonpath)": "54001",
		"select jsonb_path_query('1e100000', ('$' || repeat('*$', 1000))::jsonpath)": "22003",
	} {
		if a := ask(memEnv(), sql); codeOf(a.err) != code {
			t.Errorf("%.80s: %v, want %s", sql, a.err, code)
		}
	}
}
