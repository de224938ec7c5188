package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The planner has two laws. A query reads at most twice as many entries, and has the same answer,
//
//  1. with one more index, and
//  2. with its tables and conditions in another order.
//
// The streams events_0, events_1 … have the same rows, and each has one index more than the one before.

const (
	lawColumns = "(n int, customer int, request text, service int, level text, at timestamptz, doc jsonb) with (key = 'customer', writers = 'any', members = 'n1')"
	lawRows    = `select g, g % 2000, md5((g / 4)::text), g % 3, case when g % 2000 = 700 then 'error' when g % 7 > 0 then 'info' end,
		to_timestamp(g + case when g % 200 = 7 then 0 else 1.7e9 end), jsonb_build_object('cause', g * 7 % 12000)
		from generate_series(1, 12000) g`
)

var (
	lawIndexes = []string{"(n)", "(request)", "(service)", "(level)", "using brin (at)", "(((doc ->> 'cause')::int))"}

	// X and Y stand for two tables. Each query has a filter that few rows pass, and join conditions that match few
	// rows, so that its result is small.
	rareFilters = []string{"X.level = 'error'", "X.customer = 77", "X.n in (5, 6000)", "X.entry_id between 900 and 940",
		"X.request = md5('50')", "X.n % 3000 = 1", "X.at between to_timestamp(1700005000) and to_timestamp(1700005020)"}
	commonFilters = []string{"X.service = 1", "X.level = 'info'", "X.level <> 'debug'", "X.level is not null", "X.n > 300",
		"X.entry_id < 9000", "X.request like 'c%'", "(X.doc ->> 'cause')::int % 5 > 0", "X.n::text::int > 9", "X.version < 6"}
	closeLinks = []string{"X.request = Y.request", "X.customer = Y.customer", "X.entry_id = Y.n", "X.n = Y.n + 3", "X.customer = Y.n",
		"(X.doc ->> 'cause')::int = Y.n", "X.n / 100 = Y.n / 100 and X.at between Y.at - interval '9 s' and Y.at",
		"X.customer = Y.customer and X.service::text::int = Y.service", "X.customer = Y.customer and X.n > Y.n + 9000",
		"X.entry_id = Y.n and X.n + Y.n > 18000", "X.n / 10 = Y.n / 10 and X.entry_id between Y.n - 400 and Y.n"}
	looseLinks = []string{"X.service = Y.service", "X.level = Y.level", "X.n >= Y.n"}
)

// lawQuery is a query over one to three copies of a stream.
type lawQuery struct {
	result        string
	tables, conds []string
}

func (g *generator) lawQuery() lawQuery {
	q := lawQuery{tables: []string{"a", "b", "c"}[:pick(g, []int{1, 2, 2, 2, 3, 3, 3})]}
	q.result = pick(g, []string{"count(*), sum(a.n)", "min(a.at), max(a.at)", "sum(" + strings.Join(q.tables, ".version + ") + ".version)"})
	add := func(percent int, forms []string, tables ...string) {
		tables = shuffled(g, tables)
		if g.chance(percent) {
			q.conds = append(q.conds, strings.NewReplacer("X", tables[0], "Y", tables[len(tables)-1]).Replace(pick(g, forms)))
		}
	}
	add(100, rareFilters, "a")
	for i, table := range q.tables {
		add(50, commonFilters, table)
		if i > 0 {
			add(100, closeLinks, table, pick(g, q.tables[:i]))
		}
	}
	if len(q.tables) > 1 {
		add(50, looseLinks, "a", "b")
	}
	return q
}

func shuffled(g *generator, list []string) []string {
	list = slices.Clone(list)
	g.rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// reordered returns q with its tables and conditions shuffled. If the query reads versions, the new order never begins
// with a cross join, because the planner would keep that join, which takes minutes.
func (q lawQuery) reordered(g *generator) lawQuery {
	q = lawQuery{q.result, shuffled(g, q.tables), shuffled(g, q.conds)}
	connects := func(cond string) bool {
		return strings.Contains(cond, q.tables[0]+".") && strings.Contains(cond, q.tables[1]+".")
	}
	if sql := q.over(0); len(q.tables) > 2 && strings.Contains(sql, "version") && !slices.ContainsFunc(q.conds, connects) {
		return q.reordered(g)
	}
	return q
}

// lawQuery.over returns the query's text for the stream that has the given number of indexes.
func (q lawQuery) over(indexes int) string {
	stream := fmt.Sprintf("events_%d ", indexes)
	return "select " + q.result + " from " + stream + strings.Join(q.tables, ", "+stream) + " where " + strings.Join(q.conds, " and ")
}

// laws runs the campaign. The cases alternate between the node that has the streams' only replicas and a node that has
// none.
func (c *campaign) laws(ctx context.Context, program string, out io.Writer) (err error) {
	nodes, err := startNodes(ctx, program, 2)
	if err != nil {
		return err
	}
	p := &panel{closers: []func() error{nodes.Close}}
	defer func() { err = errors.Join(err, p.close()) }()
	for node := range 2 {
		session, err := p.dial(ctx, nodes.DSN(node+1), "set statement_timeout = '1min'")
		if err != nil {
			return err
		}
		p.ours = append(p.ours, session)
	}
	indexes := shuffled(&generator{rng: rand.New(rand.NewPCG(c.seed, 0))}, lawIndexes)
	if err := createEvents(ctx, p.ours[0], indexes); err != nil {
		return err
	}
	broken := 0
	for n := 0; n < c.count && ctx.Err() == nil; n++ {
		if c.only >= 0 && n != c.only {
			continue
		}
		if err := checkLaws(ctx, &generator{rng: rand.New(rand.NewPCG(c.seed, uint64(n)))}, p.ours[n%2]); err != nil {
			fmt.Fprintf(out, "case %d: %v\n", n, err)
			broken++
		}
	}
	if broken > 0 {
		return fmt.Errorf("%d of %d cases break a law; the indexes are %s", broken, c.count, strings.Join(indexes, ", "))
	}
	return ctx.Err()
}

func createEvents(ctx context.Context, node *postgres, indexes []string) error {
	for i := range len(indexes) + 1 {
		statements := []string{"create stream S " + lawColumns, "insert into S " + lawRows}
		for _, index := range indexes[:i] {
			statements = append(statements, "create index on S "+index)
		}
		for _, sql := range statements {
			if _, err := node.rows(ctx, strings.Replace(sql, "S", fmt.Sprint("events_", i), 1)); err != nil {
				return err
			}
		}
	}
	return awaitIndexes(ctx, node)
}

func checkLaws(ctx context.Context, g *generator, node *postgres) error {
	q, indexes := g.lawQuery().reordered(g), 1+g.rng.IntN(len(lawIndexes))
	runs := []measured{{sql: q.over(indexes)}, {sql: q.over(indexes - 1)}, {sql: q.reordered(g).over(indexes)}}
	for i := range runs {
		if err := runs[i].run(ctx, node); err != nil {
			return fmt.Errorf("%s: %w", runs[i].sql, err)
		}
	}
	usual, fewerIndexes, reordered := runs[0], runs[1], runs[2]
	return errors.Join(usual.beside(fewerIndexes), usual.beside(reordered), reordered.beside(usual))
}

// measured is a query, its answer, and how many entries it has read.
type measured struct {
	sql, answer string
	entries     int
}

var entriesRead = regexp.MustCompile(`Entries Read: (\d+)`)

func (m *measured) run(ctx context.Context, node *postgres) error {
	rows, err := node.rows(ctx, m.sql)
	if err != nil {
		return err
	}
	m.answer = fmt.Sprintf("%s", rows)
	plan, err := node.rows(ctx, "explain analyze "+m.sql)
	for _, match := range entriesRead.FindAllStringSubmatch(fmt.Sprintf("%s", plan), -1) {
		n, _ := strconv.Atoi(match[1]) // the match has only digits
		m.entries += n
	}
	return err
}

// fewEntries is the least number of entries that a query is counted as reading. A range (BRIN) index has one summary
// for a whole run of entries, so a query may have to read the whole run to find one entry.
const fewEntries = 256

func (m measured) beside(other measured) error {
	if m.answer == other.answer && m.entries <= 2*max(other.entries, fewEntries) {
		return nil
	}
	return fmt.Errorf("\n  %s\n    %s from %d entries\n  %s\n    %s from %d entries", m.sql, m.answer, m.entries, other.sql, other.answer, other.entries)
}
