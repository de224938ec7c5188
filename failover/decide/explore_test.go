package decide

import (
	"fmt"
	"slices"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// No order of failures and operators' acts may break a rule, and the harmless ones must not make a supervisor give up.
func TestExplore(t *testing.T) {
	acts := slices.Concat(supervisorActs, operatorActs)
	happened := map[string]bool{}
	for _, b := range longtest.Or(
		[]budget{{promotions: 2, commits: 1, faults: 2, acts: 1}, {promotions: 1, commits: 1, faults: 1, acts: 3}, {promotions: 3, faults: 1}},
		[]budget{{promotions: 2, commits: 2, faults: 2, acts: 1}, {promotions: 2, commits: 1, faults: 2, acts: 2}, {promotions: 3, commits: 1, faults: 1, acts: 1}},
	) {
		explore(t, acts, b, happened)
	}
	for _, a := range acts {
		if !happened[a.name] {
			t.Errorf("no machine ever %s", a.name)
		}
	}
}

// explore visits the states breadth first, so the story of a failure is as short as possible.
func explore(t *testing.T, acts []act, b budget, happened map[string]bool) {
	type visit struct {
		world
		parent, machine, act int
	}
	start := world{left: b}
	start.machines[0].wal = records("").add(1, 0).add(1, 0)
	start.stream = start.machines[0].wal.upTo(recordSize) // its adoption has begun
	start.check()
	visits, seen := []visit{{world: start}}, map[world]bool{}
	var w world
	for from := 0; from < len(visits); from++ {
		for i := range 2 * len(acts) {
			w = visits[from].world
			if !acts[i/2].do(&w, &w.machines[i%2]) {
				continue
			}
			happened[acts[i/2].name] = true
			w.machines[0].next, w.machines[1].next = "", ""
			if seen[w] {
				continue
			}
			seen[w] = true
			rule := w.check()
			visits = append(visits, visit{w, from, i % 2, i / 2})
			if rule != "" {
				var story string
				for at := len(visits) - 1; at > 0; at = visits[at].parent {
					story = fmt.Sprintf("\n%c %s%s", 'a'+visits[at].machine, acts[visits[at].act].name, story)
				}
				t.Fatal(rule, story)
			}
		}
	}
	t.Logf("%+v: %d states", b, len(visits))
}
