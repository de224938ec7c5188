package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// orderedForms are queries that need only their first rows, or join without keys. Each has one right answer.
//
// FROM is the stream with a filter. KEY is an indexed value, or a column that rises along the log. UP is a direction, and
// OTHER is a relation with the columns oid and ok.
var orderedForms = []string{
	"select id FROM order by KEY UP, id LIMIT",
	"select id FROM order by KEY UP, id LIMIT",
	"select id from (select KEY as v, id FROM) s order by v UP, id LIMIT",
	"select id FROM and (KEY, id) OP (PIVOT, 2000) order by KEY UP, id LIMIT",
	"select id FROM and (KEY = PIVOT and k < 50 or KEY OP PIVOT or KEY is null) order by KEY UP, id LIMIT",
	// With a single key, any of several equal values may come first. Each is shown as the least id that has it.
	"select n from (select KEY as v FROM order by 1 UP LIMIT) s left join (select KEY as w, min(id) as n FROM group by 1) g on v = w order by n",
	"select n from (select v from (select KEY as v, id, k FROM) s JOIN OTHER on TIE order by v UP LIMIT) s " +
		"left join (select KEY as w, min(id) as n FROM group by 1) g on v = w order by n",
	"select id, oid from (select KEY as v, id, k FROM) s JOIN OTHER on TIE order by v UP, id, oid LIMIT",
	"select id, oid from OTHER JOIN (select KEY as v, id, k FROM) s on TIE order by v UP, id, oid LIMIT",
	"select id, oid from (select KEY as v, id, k FROM) s JOIN OTHER on TIE where ok < 20 order by v UP, id, oid LIMIT",
	"select id, n from (select KEY as v, id, k FROM) s, generate_series(1, k % 3) n order by v UP, id, n LIMIT",
	"select id, n from (select KEY as v, id, 1 as n FROM union all select KEY, id, 2 FROM and k > 50) s order by v UP, id, n LIMIT",
	"select id from (select KEY as v, id FROM except select KEY, id FROM and k > 20) s order by v UP, id LIMIT",
	"with w as (select KEY as v, id, k FROM) select id, oid from w JOIN OTHER on TIE order by v UP, id, oid LIMIT",
	"select id + 1 from (select id FROM order by KEY UP, id) s LIMIT",
	"select count(*), sum(id) from (select id FROM order by KEY UP offset 2 fetch first 9 rows with ties) s",
	"select sum(n), sum(w) from (select WINDOW as w, rank() over (order by KEY UP) as n FROM) s where n between 3 and 40",
	"select id, w from (select id, WINDOW as w, row_number() over (order by KEY UP, id) as n FROM) s where n OP 20 order by n LIMIT",
	"select count(*), sum(id) FROM group by KEY order by KEY UP LIMIT",
	"select id, WINDOW FROM order by KEY UP, id LIMIT",
	"select id, WINDOW, WINDOW FROM order by KEY UP, id LIMIT",
	"select id, w from (select KEY as v, id, WINDOW as w FROM) s where id % 3 = 0 order by v UP, id LIMIT",
	"select count(*), sum(id), sum(oid) from (select id, k FROM and k < 9) s JOIN OTHER on LOOSE",
	"select count(*), sum(a.id), sum(b.id) from (select KEY as v, id FROM and k = 3) a JOIN (select KEY as v, id FROM and k < 3) b on a.v OP b.v",
	"select count(*), sum(id) FROM and (k, id) IN (PAIRS)",
	"select count(*), sum(id) FROM and (k, id) IN (values PAIRS)",
	"select count(*), sum(oid) from OTHER where ok < 9 and EXISTS (select FROM and k = ok and id OP oid)",
	"select sum((select id FROM and id OP oid order by id UP limit 1)) from OTHER where ok < 2",
	"select sum((select id FROM and KEY OP v order by KEY UP, id limit 1 offset 2)) from (select KEY as v FROM order by id limit 25) o",
}

// orderedParts has the alternatives for the other words of orderedForms. Within a query, UP stays the same.
var orderedParts = []struct {
	word         string
	alternatives []string
}{
	{"WINDOW", []string{
		"rank() over (order by KEY UP)", "row_number() over (order by KEY UP, id)", "count(*) over ()", "rank() over (order by KEY desc)",
		"sum(id) over (partition by k % 3 order by KEY UP)", "count(*) over (partition by KEY)", "lag(id, 2) over (order by KEY UP, id)",
		"lead(id) over (order by KEY UP, id)", "sum(id) over (order by KEY UP, id rows between 3 preceding and 9 following)",
		"sum(id / 4.0) over (order by KEY UP, id rows 5 preceding)", "(1e4 * cume_dist() over (order by KEY UP))::int",
	}},
	{"PIVOT", []string{"(select KEY FROM order by id limit 1 offset 9)", "(select KEY FROM order by KEY, id limit 1 offset 9)"}},
	{"JOIN", []string{"join", "join", "left join", "right join", "full join"}},
	{"TIE", []string{"oid = id", "oid = id + 1", "oid = k", "ok = k and oid % 400 = 1"}},
	{"LOOSE", []string{
		"(oid = id or oid = k)", "(oid = id + 1 or ok = k and oid OP id)", "oid between id - 2 and id + 3", "id in (oid, ok)",
		"id OP oid and id OP oid + 20 and k = 1", "(oid = k or oid > id and oid < id + 4)", "not (oid < id or oid > id + k)",
	}},
	{"OP", []string{"<", "<=", ">", ">="}},
	{" IN ", []string{" in ", " in ", " not in "}},
	{"EXISTS", []string{"exists", "not exists"}},
	{"LIMIT", []string{"limit 1", "limit 5", "limit 20", "limit 20 offset 3", "limit 7 offset 70", "limit 30 offset 700", "limit 9 offset 2400"}},
}

// orderedQuery returns a query in which @ stands for the stream.
func (c *indexedCase) orderedQuery() string {
	x := pick(c.generator, c.indexes)
	sql := pick(c.generator, orderedForms)
	for _, part := range orderedParts {
		for strings.Contains(sql, part.word) {
			sql = strings.Replace(sql, part.word, pick(c.generator, part.alternatives), 1)
		}
	}
	pairs := make([]string, pick(c.generator, []int{3, 40, 200}))
	for i := range pairs {
		g := c.rng.IntN(c.rows)
		pairs[i] = fmt.Sprintf("(%d, %d)", g%97, g)
	}
	filter := pick(c.generator, []string{"true", "true", "true", "k % 2 = 0", "k = 7", "id % 200 = 0", c.condition(0)})
	return strings.NewReplacer(
		"FROM", "from @ where "+pick(c.generator, []string{x.where, x.where, "true"})+" and "+filter,
		"OTHER", "(select id, k from @ where "+pick(c.generator, []string{"true", "true", "id % 3 = 0", "id % 50 = 0"})+") o (oid, ok)",
		"KEY", pick(c.generator, []string{x.sql, x.sql, x.sql, "id", "entry_id", "appended_at"}),
		"UP", pick(c.generator, []string{"", "desc", "nulls first", "desc nulls last"}),
		"PAIRS", strings.Join(pairs, ", "),
	).Replace(sql)
}

// compareBesideWriter runs queries while the first session appends to the stream. Each query reads the stream twice in
// one statement: once as planned, and once through a subquery with an OFFSET. The planner cannot push an order, a
// condition or a join into that subquery.
func (w *worker) compareBesideWriter(ctx context.Context, n int64, c *indexedCase, sessions []*postgres) (err error) {
	stop, stopped := make(chan struct{}), make(chan error)
	go func() { stopped <- c.keepAppending(ctx, sessions[0], stop) }()
	defer func() {
		close(stop)
		err = errors.Join(err, <-stopped)
	}()
	fenced := "(select entry_id, appended_at, k, id, c0, c1, c2, c3 from " + c.name + " offset 0) " + c.name
	for range queriesBesideWriter {
		query, session := c.orderedQuery(), pick(c.generator, sessions[1:])
		rows := func(stream string) string {
			return "array(select r::text from (" + strings.ReplaceAll(query, "from @", "from "+stream) + ") r)"
		}
		sql := "select " + rows(c.name) + " = " + rows(fenced)
		var d difference
		if d.theirs, err = session.ask(ctx, "select true"); err != nil {
			return err
		}
		if d.ours, err = session.ask(ctx, sql); err != nil {
			return err
		}
		if d.kind = d.classify(false); d.kind == "value" || d.kind == "internal error" {
			w.found.add(nil, n, queryNode("beside a writer", sql), d)
		} else {
			w.found.ran(d.kind == same)
		}
	}
	return nil
}

// keepAppending appends copies of early rows, with ids that go both up and down.
func (c *indexedCase) keepAppending(ctx context.Context, session *postgres, stop <-chan struct{}) error {
	for i := 0; ; i++ {
		select {
		case <-stop:
			return nil
		default:
		}
		sql := fmt.Sprintf("insert into %s (k, id, c0, c1, c2, c3) select k, %d, c0, c1, c2, c3 from %[1]s where entry_id = %[3]d; select pg_sleep(0.005)",
			c.name, (20_000+i)*(1-i%2*2), 601+i*37%1900)
		if _, err := session.conn.Exec(ctx, sql).ReadAll(); err != nil {
			return err
		}
	}
}
