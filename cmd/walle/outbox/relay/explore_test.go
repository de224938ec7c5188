package relay

import (
	"errors"
	"fmt"
	"hash/maphash"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestExplore_Slow fails if any order of commits, crashes, takeovers, unknown outcomes and failovers loses, doubles, invents or
// reorders a row or stops a relay, or if a side can lose commits that matter without a conflict.
func TestExplore_Slow(t *testing.T) {
	longtest.Slow(t)
	budgets := map[string]budget{
		"takeovers": longtest.Or(budget{rows: "abc", claims: 2}, budget{rows: "abc", claims: 3}),
		"faults":    longtest.Or(budget{rows: "ab", claims: 2, faults: 2}, budget{rows: "ab", claims: 3, faults: 2}),
		"losses":    longtest.Or(budget{rows: "ab", claims: 2, backups: 1, losses: 1}, budget{rows: "ab", claims: 2, backups: 1, losses: 2}),
	}
	// The order is fixed, because a broken relay can make a search endless before another one has found the fault.
	for _, name := range []string{"faults", "takeovers", "losses"} {
		t.Run(name, func(t *testing.T) {
			b := budgets[name]
			e := &explorer{T: t, seed: maphash.MakeSeed(), visited: map[uint64]bool{}}
			e.visit(world{log: log{id: "s"}, left: b})
			t.Logf("%d states, %d with a conflict", len(e.visited), e.conflicts)
			if b.losses > 0 && e.conflicts == 0 {
				t.Error("no loss has led to a conflict")
			}
		})
	}
}

type explorer struct {
	*testing.T
	seed      maphash.Seed
	visited   map[uint64]bool
	path      []string
	conflicts int
}

func (e *explorer) require(ok bool, violation string, w *world) {
	if !ok {
		e.Fatalf("%s, after: %s\n%+v", violation, strings.Join(e.path, ", "), *w)
	}
}

func (e *explorer) visit(w world) {
	hash := maphash.Comparable(e.seed, w)
	if e.visited[hash] {
		return
	}
	e.visited[hash] = true
	e.check(w)
	next := new(world)
	try := func(possible bool, event string, change func(w *world)) {
		if possible {
			*next, e.path = w, append(e.path, event)
			change(next)
			e.visit(*next)
			e.path = e.path[:len(e.path)-1]
		}
	}
	for row := range strings.SplitSeq(w.left.rows, "") {
		try(true, "commit "+row, func(w *world) { w.commit(row) })
	}
	for i, name := range []string{"A", "B"} {
		running := w.relays[i].claim.Term != 0
		try(w.left.claims > 0 && int64(i) <= w.log.term, name+" claims", func(w *world) { w.left.claims--; w.start(&w.relays[i]) })
		try(running, name+" steps", func(w *world) { e.step(w, i, false) })
		try(running && w.left.faults > 0, name+" has a fault", func(w *world) { e.step(w, i, true) })
	}
	unsynced := w.left.faults > 0 && w.visible != w.durable
	try(unsynced, "sync", func(w *world) { w.durable = w.visible })
	try(unsynced, "failover", func(w *world) { w.left.faults--; w.failOver(w.durable) })
	try(w.left.backups > 0, "backup", func(w *world) { w.left.backups--; w.backup = w.durable })

	lose := func(event string, change func(w *world)) {
		try(w.left.losses > 0, event, func(w *world) { w.left.losses--; w.damaged = true; change(w) })
	}
	lose("PostgreSQL is restored", func(w *world) { w.failOver(w.backup) })
	lose("the stream is replaced by a copy", func(w *world) { w.log.id += "'"; w.log.term++ })
	for n := range len(w.log.rows) {
		lose(fmt.Sprint("the stream is cut to ", n), func(w *world) { w.log = log{w.log.id, w.log.rows[:n], w.log.terms[:n], w.log.term + 1} })
	}
}

func (e *explorer) step(w *world, relay int, faulty bool) {
	_, conflict := errors.AsType[*Conflict](w.step(&w.relays[relay], faulty))
	e.require(!conflict || w.damaged, "a relay reports a conflict, and nothing is lost", w)
}

// check lets a new relay finish from a state.
func (e *explorer) check(w world) {
	e.require(w.damaged || without(w.log.rows, w.durable.committed) == "", "the stream has a row that is not durable", &w)
	replaced := w.visible.state.Stream != "" && w.visible.state.Stream != w.log.id
	err := w.finish(Relay.Resume)
	if conflict, ok := errors.AsType[*Conflict](err); ok {
		e.conflicts++
		e.require(w.damaged, "the next relay reports a conflict, and nothing is lost", &w)
		e.checkAccept(&w, conflict)
		return
	}
	e.require(err == nil, "the next relay fails", &w)
	e.require(!replaced, "a relay goes on with another stream without being told", &w)
	e.require(w.visible.batch == "", "an idle relay keeps a batch", &w)
	e.require(sorted(w.log.rows) == sorted(w.visible.committed), "the stream does not have each committed row once", &w)
	for i, first := range w.visible.committed {
		for _, second := range w.visible.committed[i:] {
			inOrder := strings.IndexRune(w.log.rows, first) <= strings.IndexRune(w.log.rows, second)
			e.require(inOrder || second < first, "a row has overtaken an earlier commit with a lower id", &w)
		}
	}
}

func (e *explorer) checkAccept(w *world, c *Conflict) {
	want := w.log.rows + w.visible.batch + w.visible.table
	if c.HasEnd {
		e.require(without(w.visible.batch, w.log.rows) == "", "a batch counts as arrived, and has not", w)
		want = w.log.rows + w.visible.table
	}
	e.require(w.finish(Relay.Accept) == nil && w.finish(Relay.Resume) == nil, "the conflict remains after Accept", w)
	e.require(w.log.rows == want, "Accept loses or repeats a batch", w)
	e.require(!c.HasAfter || without(w.visible.committed, w.log.rows) == "", "rows are missing, and the conflict did not say so", w)
}
