package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// A campaign runs the cases 0 to count-1 of a seed.
type campaign struct {
	seed     uint64
	count    int
	only     int
	workers  int
	messages bool
	dsn      string
	listed   listed
	coverage *coverage
	corpus   *corpus // the queries to mutate; nil to generate new ones
}

func (c *campaign) run(ctx context.Context) (*findings, error) {
	found := newFindings()
	if c.only >= 0 {
		return found, c.one(ctx)
	}
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for range max(c.workers, 1) {
		group.Go(func() error {
			pg, err := connect(ctx, c.dsn)
			if err != nil {
				return err
			}
			defer pg.conn.Close(ctx)
			w := worker{campaign: c, pg: pg, found: found}
			for n := next.Add(1) - 1; n < int64(c.count); n = next.Add(1) - 1 {
				if err := w.try(ctx, n, c.statement(n)); err != nil {
					return fmt.Errorf("case %d: %w", n, err)
				}
			}
			return nil
		})
	}
	return found, group.Wait()
}

// statement makes the n-th statement of the campaign.
func (c *campaign) statement(n int64) *node {
	g := &generator{rng: rand.New(rand.NewPCG(c.seed, uint64(n))), catalog: catalogOnce()}
	if c.corpus != nil {
		return g.mutant(c.corpus)
	}
	return g.statement()
}

var catalogOnce = sync.OnceValue(loadCatalog)

// one prints a single case.
func (c *campaign) one(ctx context.Context) error {
	pg, err := connect(ctx, c.dsn)
	if err != nil {
		return err
	}
	defer pg.conn.Close(ctx)
	sql := c.statement(int64(c.only)).String()
	theirs, err := pg.ask(ctx, sql)
	fmt.Printf("%s\nPostgreSQL: %v\nWALLE:      %v\n", sql, theirs, askLocal(ctx, sql))
	return err
}

// A worker runs cases of a campaign, on its own connections.
type worker struct {
	*campaign
	pg    *postgres
	node  *postgres // a session of WALLE; nil if package query answers in this process
	panel *panel    // answers the queries in a campaign over plans; otherwise nil
	found *findings
}

func (w *worker) try(ctx context.Context, n int64, statement *node) error {
	d, err := w.compare(ctx, statement.String())
	if err != nil || d.kind == same {
		w.coverage.note(statement, d.theirs)
		w.found.ran(err == nil)
		return err
	}
	if d.kind == undecided {
		w.found.ran(false)
		return nil
	}
	if d.kind == refused {
		w.found.refuse(d.ours.text)
		return nil
	}
	if w.corpus != nil {
		w.mutant(n, statement, d)
		return nil
	}
	// Do not shrink a statement that timed out, because each attempt would take just as long.
	if w.panel != nil && d.ours.code == "57014" {
		w.found.add(w.listed, n, statement, d)
		return nil
	}
	small, err := w.shrink(ctx, statement, d)
	if err != nil {
		return err
	}
	if d, err = w.compare(ctx, small.String()); err != nil {
		return err
	}
	if d.kind == same || d.kind == undecided { // PostgreSQL took too long this time
		w.found.ran(true)
		return nil
	}
	if err := w.explain(ctx, small, &d); err != nil {
		return err
	}
	w.found.add(w.listed, n, small, d)
	return nil
}

// mutant records the difference for a mutated query. Such a query has no tree of parts, so the cause of an error
// cannot be traced. If both sides fail, that counts as agreement, unless WALLE has an internal error or a timeout.
func (w *worker) mutant(n int64, statement *node, d difference) {
	if d.theirs.code != "" && d.ours.code != "" && d.ours.code != "XX000" && d.ours.code != "57014" {
		w.found.ran(true)
		return
	}
	w.found.add(w.listed, n, statement, d)
}

// These are the special kinds of difference.
const (
	same    = ""
	refused = "refused"
	// undecided says that no difference was found, but that there were no rows to compare.
	undecided = "undecided"
)

// The map decides holds the forms that must not evaluate all of their operands.
var decides = map[string]bool{"CASE": true, "CASE of a value": true, "COALESCE": true}

// explain finds out whether the two sides differ only in which parts of the statement they evaluate. That is the case
// if one side's error comes from a part, and the other side has the same error when that part runs alone. explain then
// renames d.kind to say so.
func (w *worker) explain(ctx context.Context, statement *node, d *difference) error {
	if w.panel != nil || d.theirs.code == d.ours.code || d.ours.code == "XX000" || d.ours.code == "57014" {
		return nil
	}
	name := "an error of what is not needed"
	if d.theirs.code != "" && d.ours.code != "" {
		name = "which of two errors"
	}
	var parts []string
	for behind := range 16 {
		for _, part := range closedParts(statement.closed(behind)) {
			parts = append(parts, part.String())
		}
	}
	slices.Sort(parts)
	for _, sql := range slices.Compact(parts) {
		ours := askLocal(ctx, sql)
		if d.theirs.code != "" && (ours.code == d.theirs.code || ours.isRefused()) {
			d.kind = name // WALLE has the same error, or refuses the part
			return nil
		}
		if d.ours.code == "" || d.theirs.code == "" && decides[statement.label] {
			continue
		}
		theirs, err := w.pg.ask(ctx, sql)
		if err != nil {
			return err
		}
		if theirs.code == d.ours.code {
			d.kind = name
			return nil
		}
	}
	return nil
}

// A difference is the two answers to a statement and how they differ.
type difference struct {
	kind         string
	theirs, ours answer
	released     bool // the answer in the field theirs comes from the previous release, not from PostgreSQL
}

// compare runs a statement on both sides. A statement that takes PostgreSQL too long counts as no difference.
func (w *worker) compare(ctx context.Context, sql string) (difference, error) {
	if w.panel != nil {
		return w.panel.compare(ctx, sql)
	}
	theirs, err := w.pg.ask(ctx, sql)
	if err != nil || theirs.code == "57014" {
		return difference{kind: same}, err
	}
	d := difference{theirs: theirs}
	if w.node == nil {
		d.ours = askLocal(ctx, sql)
	} else {
		d.ours, err = w.node.ask(ctx, sql)
	}
	d.kind = d.classify(w.messages)
	return d, err
}

func (d *difference) classify(messages bool) string {
	a, b := d.theirs, d.ours
	switch {
	case b.code == "XX000":
		return "internal error"
	case b.code == "57014":
		return "takes for ever"
	case b.isRefused() && a.code != "0A000":
		return refused
	// PostgreSQL has hit its size limit, so accept any error from WALLE. WALLE's limits have different codes, and WALLE
	// may meet another error first.
	case a.isTooLarge() && b.code != "":
		return same
	case a.code != b.code:
		return fmt.Sprintf("%s instead of %s", orValue(b.code), orValue(a.code))
	case a.code != "" && messages && a.text != b.text:
		return "message of " + a.code
	case a.code != "":
		return same
	case !slices.Equal(a.types, b.types):
		return "type"
	}
	slices.Sort(a.rows)
	slices.Sort(b.rows)
	switch {
	case slices.Equal(a.rows, b.rows):
		return same
	case slices.EqualFunc(a.rows, b.rows, nearly):
		return "last digit"
	}
	return "value"
}

var floats = regexp.MustCompile(`-?[0-9]+\.?[0-9]*(e[-+][0-9]+)?`)

// nearly reports whether two rows differ only in the last digits of floats.
func nearly(a, b string) bool {
	x, y := floats.FindAllString(a, -1), floats.FindAllString(b, -1)
	if len(x) != len(y) || floats.ReplaceAllString(a, "") != floats.ReplaceAllString(b, "") {
		return false
	}
	for i := range x {
		f, err1 := strconv.ParseFloat(x[i], 64)
		g, err2 := strconv.ParseFloat(y[i], 64)
		if err1 != nil || err2 != nil || math.Abs(f-g) > 1e-13*math.Abs(f) {
			return false
		}
	}
	return true
}

func orValue(code string) string {
	if code == "" {
		return "a value"
	}
	return code
}
