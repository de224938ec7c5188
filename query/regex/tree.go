package regex

type operator uint8

const (
	sequence operator = iota // all parts, one after the other
	choice                   // one of the parts
	repeat                   // the only part, from min to max times
	group                    // the only part, which is captured
	char                     // one character of a set
	anchor                   // matches no character, but tests the two characters around it
)

// greed says whether a node prefers long or short matches. A node with neither preference has a fixed width.
type greed uint8

const (
	long greed = 1 << iota
	short
	mixed = long | short
)

// unbounded is the max of a repeat without a limit, and the width of a node whose matches differ in length.
const unbounded = -1

// A node is a parsed pattern, or a part of one. It never changes.
type node struct {
	op       operator
	anchor   rune // the letter of the anchor's escape, or ^ or $ for the edges of a line
	parts    []*node
	min, max int
	number   int    // the number of a group, or the index of a char's set
	literal  string // the character with which every match starts, if that is known

	prefers  greed // the preference of its own quantifier, or else of the first part that has one
	contains greed // the union of all preferences in the node
	captures bool  // it is a group, or has one
	width    int   // in characters
	size     int   // an upper bound of the number of places in its automaton
}

// newNode makes a node that has parts, and derives its properties from theirs.
func newNode(op operator, own greed, parts ...*node) *node {
	n := &node{op: op, parts: parts, prefers: own, contains: own, captures: op == group, size: 1}
	for i, part := range parts {
		if n.prefers == 0 {
			n.prefers = part.prefers
		}
		n.contains |= part.contains
		n.captures = n.captures || part.captures
		n.size += part.size
		switch {
		case n.width == unbounded || part.width == unbounded:
			n.width = unbounded
		case op != choice || i == 0:
			n.width += part.width
		case n.width != part.width:
			n.width = unbounded
		}
	}
	if op == choice {
		n.size += len(parts)
	} else if op != repeat && len(parts) > 0 {
		n.literal = parts[0].literal
	}
	return n
}

func newRepeat(part *node, least, most int, own greed) *node {
	if most == 0 {
		return newNode(sequence, 0)
	}
	n := newNode(repeat, own, part)
	n.min, n.max, n.size = least, most, n.size*max(least, most, 1)
	if least == most && part.width != unbounded {
		n.width *= least
	} else {
		n.width = unbounded
	}
	return n
}

// newSequence joins atoms as PostgreSQL does. Adjacent atoms that capture nothing and have the same greed are merged
// into one part, which is treated as a unit when a match is divided among the groups.
func newSequence(atoms []*node) *node {
	join := func(parts []*node) *node {
		if len(parts) == 1 {
			return parts[0]
		}
		return newNode(sequence, 0, parts...)
	}
	var parts []*node
	start, greeds := 0, greed(0) // of the neighbours so far
	for i, atom := range atoms {
		greeds |= atom.contains
		if !atom.captures && greeds != mixed {
			continue
		}
		if start < i {
			parts = append(parts, join(atoms[start:i]))
		}
		parts, start, greeds = append(parts, atom), i+1, 0
	}
	if start < len(atoms) {
		parts = append(parts, join(atoms[start:]))
	}
	return join(parts)
}
