package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
)

// These are the numbers of statements in one case of a campaign over streams.
const (
	changesOfCase = 25
	queriesOfCase = 21
	sizeOfCase    = 1 + changesOfCase + queriesOfCase + 3 // includes the CREATE and the three descriptions
)

// streams runs a campaign in which each case is a stream in a node of the program, and a table in PostgreSQL.
func (c *campaign) streams(ctx context.Context, program string) (*findings, error) {
	node, err := startNodes(ctx, program, 1)
	if err != nil {
		return nil, err
	}
	defer node.Close()
	w := &worker{campaign: c, found: newFindings()}
	if w.pg, err = connect(ctx, c.dsn); err != nil {
		return nil, err
	}
	defer w.pg.conn.Close(ctx)
	if w.node, err = dial(ctx, node.DSN(1)); err != nil {
		return nil, err
	}
	defer w.node.conn.Close(ctx)
	first, end := 0, (c.count+sizeOfCase-1)/sizeOfCase
	if c.only >= 0 {
		first, end = c.only, c.only+1
	}
	for n := first; n < end; n++ {
		if err := w.tryTable(ctx, int64(n)); err != nil {
			return nil, fmt.Errorf("case %d: %w\n%s", n, err, node.Logs())
		}
	}
	return w.found, nil
}

// tryTable runs one case. It ends early if the two sides no longer have the same rows.
func (w *worker) tryTable(ctx context.Context, n int64) error {
	t := &table{name: fmt.Sprint("case_", n)}
	g := &generator{rng: rand.New(rand.NewPCG(w.seed, uint64(n))), catalog: catalogOnce(), table: t}
	alike, err := w.tryChange(ctx, n, g.create(t))
	if alike && err == nil {
		_, err = w.node.rows(ctx, "claim stream "+t.name)
	}
	for i := 0; i < changesOfCase && alike && err == nil; i++ {
		alike, err = w.tryChange(ctx, n, g.change(t))
	}
	for _, sql := range t.descriptions() {
		if alike && err == nil {
			alike, err = w.tryChange(ctx, n, change{label: "description", sql: sql})
		}
	}
	for i := 0; i < queriesOfCase && alike && err == nil; i++ {
		err = w.try(ctx, n, g.tableQuery())
	}
	if err == nil {
		_, err = w.pg.rows(ctx, "drop table if exists "+t.name)
	}
	if err == nil {
		_, err = w.node.rows(ctx, "drop stream if exists "+t.name)
	}
	return err
}

// tryChange runs a statement once on each side, and reports whether the answers are alike.
func (w *worker) tryChange(ctx context.Context, n int64, ch change) (alike bool, err error) {
	var d difference
	if d.theirs, err = w.pg.ask(ctx, strings.Replace(ch.sql, "RELATION", "table", 1), ch.args...); err != nil {
		return false, err
	}
	sql := strings.Replace(ch.sql, "RELATION", "stream", 1)
	if d.ours, err = w.node.ask(ctx, sql, ch.args...); err != nil {
		return false, err
	}
	if ch.args != nil {
		sql += fmt.Sprintf(" -- %q", ch.args)
	}
	if w.only >= 0 {
		fmt.Printf("%s;\n", sql)
	}
	if d.kind = d.classify(w.messages); d.kind != same {
		w.found.add(w.listed, n, queryNode(ch.label, sql), d)
		return false, nil
	}
	w.found.ran(true)
	if d.ours.code == "" && ch.done != nil {
		ch.done()
	}
	return true, nil
}
