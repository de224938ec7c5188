package logical

import (
	"slices"
	"strings"
	"testing"
)

// TestEveryHandOver fails where some order of the steps and failures of a subscription's two workers skips or doubles
// a row, or leaves a table that can never be completed (R6). It also shows that each protection is needed.
func TestEveryHandOver(t *testing.T) {
	for _, c := range []struct {
		what  string
		with  variant
		loses bool
	}{
		{"any failures of nodes, connections and PostgreSQL", variant{lateRace: true}, false},
		{"a waiting apply worker is terminated too", variant{kills: true}, false},
		{"without the probe", variant{noProbe: true}, true},
		{"without interruptions", variant{noInterruption: true}, true},
		{"PostgreSQL's own race, after the publisher's last word", variant{kills: true, lateRace: true}, true},
	} {
		g := explore(c.with.steps())
		wrong := slices.IndexFunc(g, func(n reached) bool { return n.isWrong() })
		switch {
		case wrong >= 0 && c.loses:
			t.Logf("%s: %s", c.what, g.story(wrong))
		case wrong >= 0:
			t.Errorf("%s: the table is wrong after: %s", c.what, g.story(wrong))
		case c.loses:
			t.Errorf("%s: the model finds no loss", c.what)
		default:
			t.Logf("%s: %d states", c.what, len(g))
			if stuck := g.stuck(); stuck >= 0 {
				t.Errorf("%s: the table cannot be completed after: %s", c.what, g.story(stuck))
			}
		}
	}
}

// isWrong also holds if the table is handed over without all that the subscription's own slot has confirmed.
func (s subscription) isWrong() bool { return s.wrong || s.table >= syncDone && s.rows < s.confirmed }

// reached is a state, with the ways to it.
type reached struct {
	subscription
	parent  int // on a shortest way
	step    string
	sources []int // the states that lead here without a fault
}

type graph []reached

// explore returns all states that steps can reach, or those up to the first wrong one.
func explore(steps []step) graph {
	g, index := graph{{}}, map[subscription]int{{}: 0}
	for i := 0; i < len(g) && !g[i].isWrong(); i++ {
		for _, st := range steps {
			if !st.possible(g[i].subscription) {
				continue
			}
			next := g[i].subscription
			st.do(&next)
			j, known := index[next]
			if !known {
				j, index[next] = len(g), len(g)
				g = append(g, reached{subscription: next, parent: i, step: st.name})
			}
			if !st.fault {
				g[j].sources = append(g[j].sources, i)
			}
		}
	}
	return g
}

// stuck returns a state from which the table cannot become complete and ready without a further fault, or -1.
func (g graph) stuck() int {
	completes := make([]bool, len(g))
	var mark func(int)
	mark = func(i int) {
		if !completes[i] {
			completes[i] = true
			for _, source := range g[i].sources {
				mark(source)
			}
		}
	}
	for i := range g {
		if g[i].table == ready && g[i].rows == modelEntries {
			mark(i)
		}
	}
	return slices.Index(completes, false)
}

func (g graph) story(i int) string {
	var steps []string
	for ; i > 0; i = g[i].parent {
		steps = append(steps, g[i].step)
	}
	slices.Reverse(steps)
	return strings.Join(steps, "; ")
}
