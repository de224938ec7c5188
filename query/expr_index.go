package query

// exprIndex finds the place of an expression in a list. Two are the same if their strings are.
type exprIndex struct {
	places  map[string]int
	largest int // how many nodes the largest expression has
}

func indexExprs(list []expr) *exprIndex {
	x := &exprIndex{}
	for i, e := range list {
		x.add(e, i)
	}
	return x
}

// add gives e a place, unless the same expression has one.
func (x *exprIndex) add(e expr, place int) {
	if x.places == nil {
		x.places = map[string]int{}
	}
	text := e.String()
	if _, have := x.places[text]; !have {
		x.places[text] = place
	}
	x.largest = max(x.largest, countNodes(e, maxNodes))
}

// find returns the place of e, -1 if it has none. It is asked for every part of large expressions, and
// the string of one that cannot be in the list is not made.
func (x *exprIndex) find(e expr) int {
	if x.largest < maxNodes && countNodes(e, x.largest+1) > x.largest {
		return -1
	}
	if place, ok := x.places[e.String()]; ok {
		return place
	}
	return -1
}

// maxNodes is the size up to which expressions are told apart by their sizes.
const maxNodes = 1000

// countNodes counts the parts of e, up to most.
func countNodes(e expr, most int) int {
	n := 0
	walk(e, func(expr) bool {
		n++
		return n < most
	})
	return min(n, most)
}
