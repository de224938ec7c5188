package regex

import (
	"encoding/binary"
	"slices"
	"unicode/utf8"
)

// A state is a DFA state: the set of places that an automaton has reached after reading a character. Whether an anchor
// holds depends on the following character. Forks and anchors are therefore followed only when that character is read,
// and a match is reported one character late.
type state struct {
	next    []*state // the transitions, by letter; nil where one has not been computed
	places  []int32  // sorted; if empty, no further match is possible
	last    kind     // the kind of the last character read
	matched bool     // the automaton had reached its goal before that character
}

// cache holds the DFA states that searches have needed so far, so that most characters cost only two table lookups.
// Computing a new state costs one step for each place. A full cache is emptied, so in the worst case every character
// needs a new state.
//
// A letter is a class of characters that the pattern cannot tell apart. Letters are numbered from 1, in the order in
// which they first occur.
type cache struct {
	*Pattern
	automata map[task]*automaton
	whole    *automaton // the automaton of the whole pattern, or nil before its first use
	ascii    [utf8.RuneSelf]int32
	others   map[rune]int32   // the letter of each non-ASCII character that has occurred
	traits   []string         // for each letter: its kind, then one bit for each set of the pattern
	letters  map[string]int32 // by their traits
	bytes    int              // the approximate size of the cache

	// Scratch space of a step.
	visited        marks
	stack, reached []int32
	buf            []byte
}

// The size limit of a cache is cacheBytes, plus cacheBytesPerPlace for each place of the pattern.
const (
	cacheBytes         = 512 << 10
	cacheBytesPerPlace = 64
	entryBytes         = 128 // of a state or a letter, without its lists
)

func newCache(p *Pattern) *cache {
	return &cache{Pattern: p, automata: map[task]*automaton{}, others: map[rune]int32{}, letters: map[string]int32{},
		traits: []string{""}}
}

func (c *cache) automaton(t task) *automaton {
	a := c.automata[t]
	if a == nil {
		a = newAutomaton(t)
		c.automata[t] = a
		c.bytes += entryBytes + 16*cap(a.places)
	}
	return a
}

// keepOnly empties the cache, except for the places of the automaton that is running.
func (c *cache) keepOnly(a *automaton) {
	*c = *newCache(c.Pattern)
	a.states, a.starts = map[string]*state{}, [kindCount]*state{}
	c.automata[a.task] = a
}

func (c *cache) start(a *automaton, before kind) *state {
	if a.starts[before] == nil {
		a.starts[before] = c.state(a, []int32{a.entry}, before, false)
	}
	return a.starts[before]
}

// state finds or makes a state.
func (c *cache) state(a *automaton, places []int32, last kind, matched bool) *state {
	c.buf = append(c.buf[:0], byte(last))
	if matched {
		c.buf[0] += byte(kindCount)
	}
	for _, place := range places {
		c.buf = binary.LittleEndian.AppendUint32(c.buf, uint32(place))
	}
	st := a.states[string(c.buf)]
	if st == nil {
		st = &state{places: slices.Clone(places), last: last, matched: matched}
		a.states[string(c.buf)] = st
		c.bytes += entryBytes + 2*len(c.buf)
	}
	return st
}

// knownLetter returns the letter of a character, or 0 if the cache has not seen the character yet.
func (c *cache) knownLetter(r rune) int32 {
	if uint32(r) < utf8.RuneSelf {
		return c.ascii[r]
	}
	return c.others[r]
}

// newLetter computes the letter of a character that the cache has not seen yet.
func (c *cache) newLetter(r rune) int32 {
	c.buf = append(append(c.buf[:0], byte(c.kindOf(r))), make([]byte, len(c.sets)/8+1)...)
	for i := range c.sets {
		if r != edge && c.sets[i].has(r, c.fold) {
			c.buf[1+i/8] |= 1 << (i % 8)
		}
	}
	letter := c.letters[string(c.buf)]
	if letter == 0 {
		letter, c.traits = int32(len(c.traits)), append(c.traits, string(c.buf))
		c.letters[c.traits[letter]] = letter
		c.bytes += entryBytes + len(c.buf)
	}
	if uint32(r) < utf8.RuneSelf {
		c.ascii[r] = letter
	} else {
		c.others[r] = letter
		c.bytes += 16
	}
	return letter
}

// known returns the state that a letter leads to, or nil if that has not been computed.
func (st *state) known(letter int32) *state {
	if uint(letter) < uint(len(st.next)) {
		return st.next[letter]
	}
	return nil
}

// step computes the state that a letter leads to, and records the transition in the source state.
func (c *cache) step(a *automaton, from *state, letter int32) *state {
	traits := c.traits[letter]
	before, after := from.last, kind(traits[0])
	if a.mode != forward {
		before, after = after, before
	}
	c.visited.reset(0)
	c.stack, c.reached = append(c.stack[:0], from.places...), c.reached[:0]
	for len(c.stack) > 0 {
		at := c.stack[len(c.stack)-1]
		c.stack = c.stack[:len(c.stack)-1]
		switch p := a.places[at]; {
		case !c.visited.add(int(at)) || at == goal:
		case p.node == nil:
			c.stack = append(c.stack, p.next, p.other)
		case p.node.op == anchor:
			if holds(p.node.anchor, before, after) {
				c.stack = append(c.stack, p.next)
			}
		case traits[1+p.node.number/8]&(1<<(p.node.number%8)) != 0:
			c.reached = append(c.reached, p.next)
		}
	}
	if a.mode == backwardAnywhere {
		c.reached = append(c.reached, a.entry)
	}
	slices.Sort(c.reached)
	to := c.state(a, slices.Compact(c.reached), kind(traits[0]), c.visited.has(goal))
	if missing := len(c.traits) - len(from.next); missing > 0 {
		from.next = append(from.next, make([]*state, missing)...)
		c.bytes += 16 * missing
	}
	from.next[letter] = to
	return to
}
