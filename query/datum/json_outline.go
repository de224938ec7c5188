package datum

import (
	"strings"

	"github.com/cockroachdb/apd/v3"
)

// Outline parses a jsonb lazily, and builds only the parts of the tree that its reader examines. An array or an object
// starts out closed: it has its Kind, and its text in Raw, but no elements. Open adds the elements.
type Outline struct {
	Root *JSON
	// The field left is how many more bytes Open may scan. Opening a node scans the text of its whole subtree, so opening
	// a deep document level by level would take quadratic time. Once left is used up, Open builds the whole subtree at
	// once.
	left int

	nodes   reused[JSON]
	elems   reused[*JSON]
	keys    reused[string]
	numbers reused[apd.Decimal]
}

// reused hands out zero values from a small reusable block, and allocates when the block is used up.
type reused[T any] struct {
	all  []T
	used int // may exceed len(all)
}

func (r *reused[T]) take(n int) []T {
	r.used += n
	if r.used > len(r.all) {
		return make([]T, n)
	}
	return r.all[r.used-n : r.used : r.used]
}

// reset reclaims all values, and grows the block to the number that was needed, up to a limit.
func (r *reused[T]) reset() {
	const most = 64
	clear(r.all[:min(r.used, len(r.all))])
	if r.used > len(r.all) && len(r.all) < most {
		r.all = make([]T, min(2*r.used, most))
	}
	r.used = 0
}

// Begin sets o.Root to the root of the jsonb doc. If doc already has a tree, that tree is used, and none of its nodes
// is closed.
func (o *Outline) Begin(doc Value) {
	const passes = 8
	text, ok := doc.JSONText()
	if !ok || (*jsonText)(doc.ptr).tree != nil {
		o.Root = doc.JSON()
		return
	}
	o.Root, o.left = &o.nodes.take(1)[0], passes*len(text)
	o.setPrinted(o.Root, text)
}

// Reset lets the next document reuse the nodes. The caller must hold no references to them.
func (o *Outline) Reset() {
	o.Root = nil
	o.nodes.reset()
	o.elems.reset()
	o.keys.reset()
	o.numbers.reset()
}

// setPrinted initializes j from a text that AppendJSON has printed. j becomes a scalar or a closed node.
func (o *Outline) setPrinted(j *JSON, text string) {
	switch text[0] {
	case '{':
		j.Kind, j.Raw = JSONObject, text
	case '[':
		j.Kind, j.Raw = JSONArray, text
	case '"':
		j.Kind, j.Text = JSONString, unquoted(text)
	case 't', 'f':
		j.Kind, j.Bool = JSONBool, text[0] == 't'
	case 'n':
	default:
		if j.Kind, j.Number = JSONNumber, &o.numbers.take(1)[0]; !setSmallNumeric(j.Number, text) {
			j.Number = parsePrinted(text).Number
		}
	}
}

func unquoted(quoted string) string {
	if strings.IndexByte(quoted, '\\') >= 0 {
		return parsePrinted(quoted).Text
	}
	return quoted[1 : len(quoted)-1]
}

// Open gives a node its keys and elements, which may be closed.
func (o *Outline) Open(j *JSON) {
	if j.Raw == "" {
		return
	}
	o.left -= len(j.Raw)
	if o.left < 0 {
		j.Completed()
		return
	}
	texts := make([]string, 0, 16)
	for text := range printedElements(j.Raw) {
		texts = append(texts, text)
	}
	nodes := o.nodes.take(len(texts))
	j.Raw, j.Elems = "", o.elems.take(len(texts))
	if j.Kind == JSONObject {
		j.Keys = o.keys.take(len(texts))
	}
	for i, text := range texts {
		if j.Kind == JSONObject {
			end := closingQuote(text, 0) + 1
			j.Keys[i], text = unquoted(text[:end]), text[end+len(": "):]
		}
		o.setPrinted(&nodes[i], text)
		j.Elems[i] = &nodes[i]
	}
}

// Completed opens a node of an outline and all its descendants. The result is an ordinary tree, which may be used
// anywhere.
func (j *JSON) Completed() *JSON {
	if j.Raw != "" {
		*j = *parsePrinted(j.Raw)
		return j
	}
	for _, e := range j.Elems {
		e.Completed()
	}
	return j
}
