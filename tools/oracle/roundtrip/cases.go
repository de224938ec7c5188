package roundtrip

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// A Case is one relation, together with the methods by which its rows are written and read. Its seed decides the
// columns and values.
type Case struct {
	Number   int
	seed     uint64
	kind     kind
	allTypes bool // it has a column of each type, and every step fills as many columns as it can
	steps    []step
	waysOut  []*wayOut
}

// A step appends one batch.
type step struct {
	way     *wayIn
	frame   frame
	size    size
	changes int // how many changes of columns come before it
}

func (s step) String() string {
	if s.size.rowBytes > 0 {
		return fmt.Sprintf("%s (%d × %d bytes, %v)", s.way.name, s.size.rows, s.size.rowBytes, s.frame)
	}
	return fmt.Sprintf("%s (%d, %v)", s.way.name, s.size.rows, s.frame)
}

func (c Case) String() string {
	return fmt.Sprintf("case %d, a %s", c.Number, c.kind.name)
}

func (c Case) shape() shape {
	s := shape{allTypes: c.allTypes}
	for _, step := range c.steps {
		lacksTypes := step.way.carries != nil // such a way needs relation.ballast, whose type every way supports
		s.optional = s.optional || lacksTypes || step.way.gives == oneColumn || step.way.gives == noColumn
		s.ballast = s.ballast || lacksTypes || step.size.rowBytes > 0
		s.rows += step.size.rows
	}
	return s
}

// limits says which cases can use a wayIn or a wayOut.
type limits struct {
	postgres, packages bool // the way needs PostgreSQL, or the client packages
	most               int  // the greatest size.cost that it supports; 0 is any
	rarity             int  // for a slow way, the factor by which random cases use it less often
}

func (l limits) allow(cfg Config, cost int) bool {
	return (cfg.Postgres || !l.postgres) && (cfg.Packages != "" || !l.packages) && (l.most == 0 || cost <= l.most)
}

func (l limits) isDrawn(d dice) bool { return d.oneIn(max(1, l.rarity)) }

var (
	sqlWaysIn = slices.Concat(insertWays, copyWays)
	waysIn    = slices.Concat(sqlWaysIn, programWaysIn)
	waysOut   = slices.Concat(sqlWaysOut, programWaysOut)
)

func (cfg Config) waysIn(k kind, cost int) []*wayIn {
	return filtered(waysIn, func(w *wayIn) bool { return w.allow(cfg, cost) && (w.fits == nil || w.fits(k)) })
}

func (cfg Config) waysOut(k kind, cost int) []*wayOut {
	return filtered(waysOut, func(w *wayOut) bool { return w.allow(cfg, cost) && (w.fits == nil || w.fits(k)) })
}

// Random returns the case with the given number in the campaign of a seed.
func (cfg Config) Random(seed uint64, number int) Case {
	d := dice{rand.New(rand.NewPCG(seed, uint64(number)))}
	c, cost := Case{Number: number, seed: d.Uint64(), kind: pick(d, kinds...)}, 0
	for steps := 1 + d.IntN(3); len(c.steps) < steps; {
		s := step{size: anySize(d)}
		s.way = pick(d, filtered(cfg.waysIn(c.kind, s.size.cost()), func(w *wayIn) bool {
			return w.isDrawn(d) && (!w.first || c.steps == nil)
		})...)
		if s.way.run == nil && s.size.cost() <= transactionCost {
			s.frame = frame(d.IntN(int(frames)))
		}
		if c.steps != nil {
			s.changes = d.IntN(4)
		}
		c.steps, cost = append(c.steps, s), cost+s.size.cost()
	}
	c.waysOut = shuffled(d, filtered(cfg.waysOut(c.kind, cost), func(w *wayOut) bool { return w.isDrawn(d) }))[:3]
	return c
}
