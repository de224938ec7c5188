package regex

import "slices"

// A task identifies an automaton: the part of the pattern that it matches, and the direction in which it reads.
type task struct {
	node *node
	skip int32 // the number of leading parts of a sequence, or rounds of a repeat, to omit
	mode mode
}

type mode int32

const (
	forward          mode = iota
	backward              // reads backward from a given end
	backwardAnywhere      // reads backward from every possible end at once
)

// An automaton is a nondeterministic finite automaton (NFA), whose nodes are called places. A text can reach several
// places at once. Each such set of places is a state of the equivalent DFA, which is built lazily.
type automaton struct {
	task
	places []place
	entry  int32
	states map[string]*state
	starts [kindCount]*state // the start states, by the kind of the character before the first one read
}

// A place is a node of the NFA. A char or an anchor leads to next. A fork leads to both next and other.
type place struct {
	node        *node
	next, other int32
}

// goal is the place at which an automaton has matched.
const goal = 0

func newAutomaton(t task) *automaton {
	a := &automaton{task: t, places: make([]place, goal+1, t.node.size+1), states: map[string]*state{}}
	a.entry = a.compile(t.node, int(t.skip), goal)
	return a
}

func (a *automaton) add(p place) int32 {
	a.places = append(a.places, p)
	return int32(len(a.places) - 1)
}

// compile adds the places that match n and then continue at next. It returns the first of these places.
func (a *automaton) compile(n *node, skip int, next int32) int32 {
	switch n.op {
	case char, anchor:
		return a.add(place{node: n, next: next})
	case repeat:
		return a.compileRepeat(n, skip, next)
	case choice:
		entry := a.compile(n.parts[0], 0, next)
		for _, part := range n.parts[1:] {
			entry = a.add(place{next: entry, other: a.compile(part, 0, next)})
		}
		return entry
	}
	lastToFirst := slices.Backward(n.parts[skip:])
	if a.mode != forward {
		lastToFirst = slices.All(n.parts[skip:])
	}
	for _, part := range lastToFirst {
		next = a.compile(part, 0, next)
	}
	return next
}

func (a *automaton) compileRepeat(n *node, skip int, next int32) int32 {
	part, required, entry := n.parts[0], max(n.min-skip, 0), next
	if n.max == unbounded {
		entry = a.add(place{other: next})
		body := a.compile(part, 0, entry)
		a.places[entry].next = body
		if required > 0 {
			entry, required = body, required-1
		}
	} else {
		for range n.max - skip - required {
			entry = a.add(place{next: a.compile(part, 0, entry), other: next})
		}
	}
	for range required {
		entry = a.compile(part, 0, entry)
	}
	return entry
}
