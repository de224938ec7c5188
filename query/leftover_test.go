package query

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// TestPlanKeepsNoValues fails if a plan keeps a parameter of its last execution in memory. Nothing counts that memory, and
// a session may have thousands of plans.
func TestPlanKeepsNoValues(t *testing.T) {
	for _, sql := range []string{
		"select length($1::text)",
		"select $1::text is distinct from 'a', $1::text < 'b'",
		"select concat('a', $1::text, 'b'), replace($1::text, 'a', 'b')",
		"select replace($1::text, null::text || x, 'b') from generate_series(1, 2) x",
		"select x::text = any (array[$1::text, 'a']) from generate_series(1, 3) x",
		"select 'a' = any (array[$1::text, x::text]) from generate_series(1, 3) x",
		"select array[$1::text]::varchar(9999)[]",
		"select case (case when random() < 2 then $1::text end) when 'a' then 1 when 'b' then 2 end",
		"select 'a' in (select $1::text), 'a' < any (select $1::text where x > 0) from generate_series(1, 3) x",
		"select ('a', 1) < (select $1::text, 1)",
		"select max($1::text), string_agg($1::text, ',') from generate_series(1, 3) x",
		"select max($1::text) over (order by x) from generate_series(1, 3) x",
		"select " + strings.Repeat("x::text < 'b', ", 2*manyLeftovers) + "concat('a', $1::text, 'b') from generate_series(1, 2) x",
		"select regexp_split_to_table($1::text, 'y')",
	} {
		p, err := PlanText(sql, memEnv())
		if err != nil {
			t.Fatal(sql, err)
		}
		text := executeWithText(t, p)
		runtime.GC()
		if text.Value() != nil {
			t.Errorf("the plan keeps the parameter: %s", sql)
		}
		runtime.KeepAlive(p)
	}
}

// executeWithText runs a plan to its end, and returns the memory of its parameter.
func executeWithText(t *testing.T, p *Prepared) weak.Pointer[byte] {
	text := make([]byte, 1000)
	for i := range text {
		text[i] = 'x'
	}
	rows, err := p.Execute(t.Context(), []Value{datum.Bytes(text)})
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next(t.Context()) {
	}
	if rows.Err() != nil {
		t.Fatal(rows.Err())
	}
	return weak.Make(&text[0])
}

// TestTailKeepsNoPlans fails if a tail keeps a part of the plan that it makes for each entry, to look its rows up in a table
// that exceeds work_mem. Its memory would grow without end.
func TestTailKeepsNoPlans(t *testing.T) {
	const entries = 16 * manyLeftovers
	env := Env{Session: newMemSession(), WorkMem: 1 << 10,
		Resolver: memResolver{streams: []*memStream{newMemStream("s", 1, entries), newMemStream("large", 2, 50)}},
		Snapshot: func(context.Context, []relation.Relation, bool) (relation.Snapshot, error) {
			return stillSnapshot{}, nil
		}}
	p, err := PlanText("select s.entry_id from tail('s', 1) s left join large on large.data = s.data", env)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := p.Execute(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for id := int64(1); id <= entries; id++ {
		if !rows.Next(t.Context()) || rows.Row()[0].Int() != id {
			t.Fatalf("entry %d is missing: %v", id, rows.Err())
		}
		if id%manyLeftovers == 0 {
			runtime.GC()
		}
	}
	if kept := len(rows.(*result).run.leftovers); kept < manyLeftovers || kept > entries/2 {
		t.Errorf("after %d entries, the tail lists %d expressions", entries, kept)
	}
}

// stillSnapshot is the snapshot of streams that never change.
type stillSnapshot struct{}

func (stillSnapshot) View(rel relation.Relation) relation.Relation   { return rel }
func (stillSnapshot) Pinned(rel relation.Relation) relation.Relation { return rel }
func (stillSnapshot) Add(context.Context, relation.Relation) error   { return nil }
func (stillSnapshot) TailPages() uint64                              { return 0 }
func (stillSnapshot) EntriesRead() int64                             { return 0 }
