package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// tooMany limits how many possible worlds Check tracks at a time. There is one for each possible order of the calls
// that overlap or have no answer.
const tooMany = 20_000

// Check checks the record: there must be an order of all calls in which each is done between its call and its return,
// and every answer is right. Check goes through the record by time, and keeps all states (see world) that are possible
// at each moment. That may take long, so it does not lock the record meanwhile.
func (n *Names) Check() {
	if len(n.Violations()) > 0 {
		return
	}
	n.mu.Lock()
	calls := slices.Clone(n.calls)
	n.mu.Unlock()
	s := search{possible: []possibility{{world: world{}}}}
	for _, e := range s.events(calls) {
		if !e.returns {
			s.called(e.part)
			continue
		}
		before := s.possible
		s.returned(e.part)
		call := s.parts[e.part].call
		switch found := len(s.possible); {
		case found == 0:
			n.Complain("%v\nNo order of the calls explains this. Before it returned there was\n  %s\nThe last calls:%s", call, tell(before), lastCalls(calls, call.Return))
			return
		case found > tooMany:
			n.Complain("%v\nThere are too many orders of the calls to go on: %d", call, found)
			return
		}
	}
}

// An event is the call or the return of a part.
type event struct {
	at      time.Duration
	returns bool
	part    int
}

// search holds the possible worlds during a check.
type search struct {
	parts    []part
	possible []possibility
}

// A possibility is a possible world, and the parts that have been called but are not done in
// it.
type possibility struct {
	world world
	open  []int
}

// events returns the events of all parts of the calls, in the order of time.
func (s *search) events(calls []Call) []event {
	var events []event
	for _, c := range calls {
		from, parts := since(c, calls), c.parts()
		if wentWithStream(c, calls) {
			parts = []part{{call: c, does: c.append, maybe: true}}
		}
		for _, part := range parts {
			events = append(events, event{from, false, len(s.parts)})
			if c.Return != Forever {
				events = append(events, event{c.Return, true, len(s.parts)})
			}
			s.parts = append(s.parts, part)
		}
	}
	slices.SortStableFunc(events, func(a, b event) int {
		if a.at == b.at && a.returns != b.returns { // the call comes first
			if a.returns {
				return 1
			}
			return -1
		}
		return cmp.Compare(a.at, b.at)
	})
	return events
}

// The function since returns the earliest time at which a call may be ordered. While a stream is being renamed or
// dropped, it accepts appends under its old name until the statement returns, although other clients may see the
// change earlier. Such an append is treated as if it had begun with that statement.
func since(c Call, calls []Call) time.Duration {
	from := c.Span.Call
	for _, other := range calls {
		if c.Act == Append && (other.Act == Rename || other.Act == Drop) && other.Name == c.Name && other.Return > c.Span.Call {
			from = min(from, other.Span.Call)
		}
	}
	return from
}

// wentWithStream reports whether an append may have been done although the answer was that there is no such stream.
// That is possible if the stream was dropped before the answer. The entry is lost with the stream, but other clients
// may have read the entry before the drop.
func wentWithStream(c Call, calls []Call) bool {
	return c.Act == Append && c.Answer == NoStream && slices.ContainsFunc(calls, func(other Call) bool {
		return other.Act == Drop && other.Answer != NoStream && other.Span.Call < c.Return && other.Return > c.Span.Call
	})
}

func (s *search) called(part int) {
	for i, p := range s.possible {
		s.possible[i] = s.look(p.world, append(p.open[:len(p.open):len(p.open)], part))
	}
}

// look completes the open parts that only observe something, if the world w agrees with them. Completing them early
// rules out no order.
func (s *search) look(w world, open []int) possibility {
	return possibility{w, slices.DeleteFunc(slices.Clone(open), func(i int) bool {
		return s.parts[i].sees != nil && s.parts[i].sees(w)
	})}
}

// returned handles the return of a part. It keeps only the worlds in which that part is done, possibly after other
// open parts.
func (s *search) returned(part int) {
	found := map[string]possibility{}
	known := map[string]bool{}
	for _, p := range s.possible {
		if i := slices.Index(p.open, part); i >= 0 && s.parts[part].maybe {
			without := possibility{p.world, slices.Delete(slices.Clone(p.open), i, i+1)}
			found[without.key()] = without
		}
		s.reach(p, part, s.concerned(p, part), found, known)
	}
	s.possible = nil
	for _, p := range found {
		// Drop each possibility that follows from p by one of its open parts. It is redundant, because the search can
		// still reach it from p later.
		s.each(p, p.open, func(later possibility) { delete(found, later.key()) })
	}
	s.possible = slices.Collect(maps.Values(found))
}

// reach does some of the open parts of p, in every order, until the given part is done.
func (s *search) reach(p possibility, part int, some []int, found map[string]possibility, known map[string]bool) {
	key := p.key()
	if known[key] {
		return
	}
	known[key] = true
	if !slices.Contains(p.open, part) {
		found[key] = p
		return
	}
	s.each(p, some, func(next possibility) { s.reach(next, part, some, found, known) })
}

// concerned returns the open parts that may affect the given one, because both depend on the
// same name, directly or through other parts.
func (s *search) concerned(p possibility, part int) []int {
	some := []int{part}
	names := s.parts[part].names(p.world)
	for i := 0; i < len(some); i++ {
		for _, other := range p.open {
			about := s.parts[other].names(p.world)
			if !slices.Contains(some, other) && slices.ContainsFunc(about, func(name string) bool { return slices.Contains(names, name) }) {
				some, names = append(some, other), append(names, about...)
			}
		}
	}
	return some
}

// each calls f with every possibility that follows from p when one of the given parts is done.
func (s *search) each(p possibility, some []int, f func(possibility)) {
	for i, part := range p.open {
		if does := s.parts[part].does; does != nil && slices.Contains(some, part) {
			if w, ok := does(p.world); ok {
				f(s.look(w, slices.Delete(slices.Clone(p.open), i, i+1)))
			}
		}
	}
}

func (p possibility) key() string { return fmt.Sprint(p) } // fmt prints the keys of a map in order

// tell describes some of the worlds.
func tell(worlds []possibility) string {
	const maxWorlds = 3
	var list []string
	for _, p := range worlds[:min(len(worlds), maxWorlds)] {
		list = append(list, p.world.tell())
	}
	return strings.Join(list, "\n  or ")
}

// lastCalls describes the last calls before a time.
func lastCalls(calls []Call, end time.Duration) string {
	const maxCalls = 20
	calls = slices.DeleteFunc(slices.Clone(calls), func(c Call) bool { return c.Span.Call > end })
	slices.SortFunc(calls, func(a, b Call) int { return cmp.Compare(a.Span.Call, b.Span.Call) })
	var b strings.Builder
	for _, c := range calls[max(0, len(calls)-maxCalls):] {
		fmt.Fprintf(&b, "\n  %v", c)
	}
	return b.String()
}
