package datum

import (
	"slices"
	"strings"

	"github.com/cockroachdb/apd/v3"
)

// JSONKind is the kind of a JSON node.
type JSONKind uint8

const (
	JSONNull JSONKind = iota
	JSONBool
	JSONNumber
	JSONString
	JSONArray
	JSONObject
)

// JSON is a parsed jsonb value.
type JSON struct {
	Kind   JSONKind
	Bool   bool
	Number *apd.Decimal
	Text   string
	Elems  []*JSON
	// Keys and Elems of an object are parallel slices, in jsonb's order: by length, then by bytes. In a tree from
	// ParseRawJSON, they are in the order of the text, and include duplicates.
	Keys []string
	Raw  string // the node's text, set by ParseRawJSON and in a closed node of an Outline
}

// clone returns a tree that shares no memory with j.
func (j *JSON) clone() *JSON {
	out := *j
	out.Text, out.Raw = strings.Clone(j.Text), strings.Clone(j.Raw)
	out.Elems, out.Keys = slices.Clone(j.Elems), cloneStrings(j.Keys)
	for i, e := range out.Elems {
		out.Elems[i] = e.clone()
	}
	if j.Number != nil {
		out.Number = new(apd.Decimal).Set(j.Number)
	}
	return &out
}

func (j *JSON) without(n *int) bool {
	*n -= 1 + len(j.Text)/64 + len(j.Keys)
	if j.Kind == JSONNumber { // a number that overflows a numeric uses up all of mayExceedLimits' allowance
		*n -= int(extraDigits(j.Number) / 16)
	}
	return *n < 0 || slices.ContainsFunc(j.Elems, func(e *JSON) bool { return e.without(n) })
}

// jsonNodeSize is about the memory of a node without its contents.
const jsonNodeSize = 96

func (j *JSON) scalarSize() int64 {
	if j.Kind == JSONNumber {
		return extraDigits(j.Number)
	}
	return int64(len(j.Text))
}

func (j *JSON) sizeUpTo(most int64) int64 {
	size := jsonNodeSize + j.scalarSize()
	for _, k := range j.Keys {
		size += int64(16 + len(k))
	}
	for i := 0; i < len(j.Elems) && size <= most; i++ {
		size += j.Elems[i].sizeUpTo(most - size)
	}
	return size
}
