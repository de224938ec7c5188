package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const withoutSteps = "set enable_simplify = off; set enable_narrowing = off; set enable_join_planning = off"

// variants lists several combinations of settings. A query must have the same answer under all of them.
var variants = []struct{ name, set string }{
	{"", ""},
	{" without the planner's steps", withoutSteps},
	{" with a small work_mem", "set work_mem = '64kB'"},
}

// panel has the sessions that answer each query of a campaign over plans.
type panel struct {
	pg      *postgres
	ours    []*postgres // a session of WALLE for each of variants
	fixture *fixture

	released                 *postgres // a session on a node of the previous release, or nil
	toReleased, fromReleased *strings.Replacer

	closers []func() error
}

// plans runs a campaign of nested queries over the streams of fixture.go. The parameter released is the program of the
// previous release, and may be empty.
func (c *campaign) plans(ctx context.Context, program, released string) (_ *findings, err error) {
	p := &panel{}
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.open(ctx, c, program); err != nil {
		return nil, err
	}
	if released != "" {
		if err := p.openReleased(ctx, c, released); err != nil {
			return nil, err
		}
	}
	w := &worker{campaign: c, pg: p.pg, panel: p, found: newFindings()}
	first, end := 0, c.count
	if c.only >= 0 {
		first, end = c.only, c.only+1
	}
	for n := first; n < end; n++ {
		statement := p.statement(rand.New(rand.NewPCG(c.seed, uint64(n))))
		if c.only >= 0 {
			fmt.Println(statement)
		}
		if err := w.try(ctx, int64(n), statement); err != nil {
			return nil, fmt.Errorf("case %d: %w", n, err)
		}
	}
	return w.found, nil
}

// longestQuery keeps a campaign cheap: longer queries take most of the time, and mostly have no rows.
const longestQuery = 900

func (p *panel) statement(rng *rand.Rand) *node {
	s := nesting{generator: &generator{rng: rng}, fixture: p.fixture, named: new(0), relations: []string{"a", "b", "c"}}
	label := "nested"
	switch roll := rng.IntN(100); {
	case roll < 1:
		s.own = []string{"r"}
		return queryNode("large", s.part("large"))
	case roll < 8:
		s.depth = 2
		return queryNode("volatile", s.part("counting"))
	case roll >= 85 && roll < 90:
		return queryNode("long runs", s.part("long run"))
	case roll >= 90:
		return queryNode("outer joins", s.part("chain"))
	case roll < 30:
		label, s.relations = "trimmed", []string{"trimmed_a", "trimmed_b", "trimmed_c"}
	}
	for s.depth = pick(s.generator, []int{0, 0, 1, 1, 1, 2, 2, 3}); ; {
		if q := s.query("rows"); len(q.String()) <= longestQuery {
			return queryNode(label, q)
		}
	}
}

func (p *panel) open(ctx context.Context, c *campaign, program string) error {
	dsn, err := p.startNode(ctx, program, c.seed)
	if err != nil {
		return err
	}
	for _, v := range variants {
		session, err := p.dial(ctx, dsn, v.set)
		if err != nil {
			return err
		}
		p.ours = append(p.ours, session)
	}
	if p.pg, err = p.dial(ctx, c.dsn, "set jit = off"); err != nil {
		return err
	}
	if p.fixture, err = readFixture(ctx, p.ours[0]); err != nil {
		return err
	}
	if err := copyFixture(ctx, p.ours[0], p.pg); err != nil {
		return err
	}
	_, err = p.pg.rows(ctx, "set statement_timeout = '200ms'")
	return err
}

func (p *panel) openReleased(ctx context.Context, c *campaign, program string) error {
	dsn, err := p.startNode(ctx, program, c.seed)
	if err != nil {
		return err
	}
	if p.released, err = p.dial(ctx, dsn, "set statement_timeout = '200ms'"); err != nil {
		return err
	}
	theirs, err := readFixture(ctx, p.released)
	if err != nil {
		return err
	}
	p.toReleased, p.fromReleased = p.fixture.momentsAs(theirs), theirs.momentsAs(p.fixture)
	return nil
}

func (p *panel) startNode(ctx context.Context, program string, seed uint64) (dsn string, err error) {
	node, err := startNodes(ctx, program, 1)
	if err != nil {
		return "", err
	}
	p.closers = append(p.closers, node.Close)
	return node.DSN(1), fillNode(ctx, node.DSN(1), seed)
}

func (p *panel) dial(ctx context.Context, dsn, set string) (*postgres, error) {
	session, err := dial(ctx, dsn, "set application_name = '0'; set client_min_messages = warning", set)
	if err == nil {
		p.closers = append(p.closers, func() error { return session.conn.Close(ctx) })
	}
	return session, err
}

func (p *panel) close() (err error) {
	for _, end := range slices.Backward(p.closers) {
		err = errors.Join(err, end())
	}
	return err
}

// compare runs a query under all variants, and returns the first difference. It skips a query that takes PostgreSQL
// too long.
func (p *panel) compare(ctx context.Context, sql string) (d difference, err error) {
	if d.theirs, err = p.pg.askBound(ctx, sql); err != nil || d.theirs.code == "57014" {
		return difference{kind: undecided}, err
	}
	var usual answer
	for i, v := range variants {
		if d.ours, err = p.ours[i].askBound(ctx, sql); err != nil {
			return d, err
		}
		if i == 0 {
			usual = d.ours
		}
		kind := d.classify(false)
		if kind != same && !d.ours.dependsOnPlan() && (d.ours.code != "" || !d.theirs.dependsOnPlan()) {
			d.kind = kind + v.name
			return d, nil
		}
	}
	d.ours = usual
	if p.released != nil && (usual.code != "" || usual.warnings != nil || strings.Contains(sql, "trimmed_")) {
		if old, err := p.compareReleased(ctx, sql, d); err != nil || old.kind != same {
			return old, err
		}
	}
	if d.ours.code != "" || d.theirs.code != "" {
		d.kind = undecided
	}
	return d, nil
}

// dependsOnPlan reports whether an answer is an error that a correct plan may or may not have: division by zero, a
// timeout, or trimmed entries. Such an error is compared only with the previous release.
func (a answer) dependsOnPlan() bool { return a.code == "22012" || a.code == "57014" || a.isTrimmed() }

func (a answer) isTrimmed() bool {
	return a.code == "22023" && strings.Contains(a.text, "trimmed")
}

// compareReleased finds changes that users of the previous release would notice, in cases that PostgreSQL cannot
// decide.
func (p *panel) compareReleased(ctx context.Context, sql string, now difference) (difference, error) {
	old, err := p.released.askBound(ctx, p.toReleased.Replace(sql))
	for i, row := range old.rows {
		old.rows[i] = p.fromReleased.Replace(row)
	}
	wasWrong := old.code == "" && now.theirs.code == "" && (&difference{theirs: now.theirs, ours: old}).classify(false) != same
	d := difference{theirs: old, ours: now.ours, released: true}
	// If a query reads several trimmed streams, a new plan may need fewer of them than the old plan did.
	oneStream := strings.Count(sql, "trimmed_") == 1
	switch {
	case wasWrong:
	case old.code == "" && d.ours.code != "":
		d.kind = "begins to fail with " + d.ours.code
	case oneStream && old.isTrimmed() && d.ours.code == "":
		d.kind = "no longer fails on trimmed entries"
	case old.code == "" && len(d.ours.warnings) > 0 && len(old.warnings) == 0:
		d.kind = "begins to warn"
	}
	return d, err
}
