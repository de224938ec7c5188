package query

// exprIndex finds the position of an expression in a list. Two expressions are the same if their strings are equal.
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

// add records the position of e, unless an identical expression already has a position.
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

// find returns the position of e, or -1. It is called for every part of large expressions, so it avoids printing an
// expression that is larger than any in the list.
func (x *exprIndex) find(e expr) int {
	if x.largest < maxNodes && countNodes(e, x.largest+1) > x.largest {
		return -1
	}
	if place, ok := x.places[e.String()]; ok {
		return place
	}
	return -1
}

// maxNodes is the size up to which find compares the sizes of expressions before their strings.
const maxNodes = 1000

// countNodes counts the nodes of e, but stops at the given limit.
func countNodes(e expr, most int) int {
	n := 0
	walk(e, func(expr) bool {
		n++
		return n < most
	})
	return min(n, most)
}
