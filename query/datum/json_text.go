package datum

import (
	"iter"
	"strconv"
	"strings"
	"unsafe"

	"github.com/cockroachdb/apd/v3"
)

// jsonText is a jsonb that is held as its printed text, which is also how a row stores it. Printing it, storing it
// again and looking up a member all work on the text, so the tree is built only on first use.
type jsonText struct {
	text string
	tree *JSON
}

// set makes j hold the given text, and returns j as a value.
func (j *jsonText) set(text string) Value {
	j.text = text
	return Value{kind: KindJSON, num: 1, ptr: unsafe.Pointer(j)}
}

// PrintedJSON returns the jsonb whose JSONText is text.
func PrintedJSON(text string) Value { return new(jsonText).set(text) }

func (j *jsonText) parsed() *JSON {
	if j.tree == nil {
		j.tree = parsePrinted(j.text)
	}
	return j.tree
}

func parsePrinted(text string) *JSON {
	tree, err := parseStoredJSON(text)
	if err != nil {
		panic("a stored jsonb is not valid: " + err.Error())
	}
	return tree
}

// JSON returns the tree of a jsonb.
func (v Value) JSON() *JSON {
	if p := v.pointer(KindJSON); v.num == 0 {
		return (*JSON)(p)
	}
	return (*jsonText)(v.ptr).parsed()
}

// JSONText returns the text of a jsonb that is held as text; ok is false for any other value.
func (v Value) JSONText() (text string, ok bool) {
	if v.kind != KindJSON || v.num == 0 {
		return "", false
	}
	return (*jsonText)(v.ptr).text, true
}

// DropTree frees the tree of a jsonb that is held as text. It is built again if it is needed.
func (v Value) DropTree() {
	if _, ok := v.JSONText(); ok {
		(*jsonText)(v.ptr).tree = nil
	}
}

// appendJSONB prints a jsonb.
func appendJSONB(buf []byte, v Value) []byte {
	if text, ok := v.JSONText(); ok {
		return append(buf, text...)
	}
	return AppendJSON(buf, v.JSON())
}

// MemberOfText implements ->> if asText is true, and otherwise ->, for a jsonb that is held as text. ok is false if
// the operation needs the tree.
func MemberOfText(doc Value, key string, asText bool) (v Value, ok bool) {
	text, ok := doc.JSONText()
	if !ok {
		return Null, false
	}
	member, ok := printedMember(text, key)
	if !ok {
		return Null, false
	}
	return printedValue(member, asText)
}

// ElementOfText is like MemberOfText for an element of an array. ok is false for a negative index, which needs the
// tree.
func ElementOfText(doc Value, index int64, asText bool) (v Value, ok bool) {
	text, ok := doc.JSONText()
	if !ok || text[0] != '[' || index < 0 {
		return Null, false
	}
	return printedValue(printedElement(text, index), asText)
}

// PathOfText is MemberOfText for #> and #>>.
func PathOfText(doc Value, path []Value, asText bool) (v Value, ok bool) {
	text, ok := doc.JSONText()
	for i := 0; i < len(path) && ok && text != ""; i++ {
		switch {
		case path[i].IsNull():
			ok = false
		case text[0] == '[':
			index, err := strconv.ParseUint(path[i].Str(), 10, 31)
			text, ok = printedElement(text, int64(index)), err == nil
		default:
			text, ok = printedMember(text, path[i].Str())
		}
	}
	if !ok {
		return Null, false
	}
	return printedValue(text, asText)
}

// printedValue returns a result of printedMember as jsonb or as text. ok is false if the tree is needed.
func printedValue(member string, asText bool) (v Value, ok bool) {
	switch {
	case member == "" || asText && member == "null":
		return Null, true
	case !asText:
		return new(jsonText).set(member), true
	case member[0] != '"':
		return String(member), true
	case len(member) < 2 || strings.IndexByte(member, '\\') >= 0:
		return Null, false
	default:
		return String(member[1 : len(member)-1]), true
	}
}

// TextHasKey is ? for a jsonb that is held as text. ok is false if the tree is needed.
func TextHasKey(doc Value, key string) (has, ok bool) {
	text, ok := doc.JSONText()
	if !ok || text[0] != '{' {
		return false, false
	}
	member, ok := printedMember(text, key)
	return member != "", ok
}

// TextContains is @> for a jsonb that is held as text. ok is false if the tree is needed.
func TextContains(doc Value, want *JSON) (contains, ok bool) {
	text, ok := doc.JSONText()
	if !ok || want.Kind < JSONArray { // at the top, an array contains a scalar too
		return false, false
	}
	return printedContains(text, want)
}

// printedHasMembers is printedContains for an object.
func printedHasMembers(text string, want *JSON) (has, ok bool) {
	for i, key := range want.Keys {
		member, ok := printedMember(text, key)
		if !ok || member == "" {
			return false, ok
		}
		if contains, ok := printedContains(member, want.Elems[i]); !ok || !contains {
			return false, ok
		}
	}
	return text[0] == '{', true
}

// printedHasElement reports whether some element of a printed array contains want.
func printedHasElement(text string, want *JSON) (has, ok bool) {
	for element := range printedElements(text) {
		if contains, ok := printedContains(element, want); !ok || contains {
			return contains, ok
		}
	}
	return false, true
}

// printedElements yields the elements of a printed array. For a printed object, it yields each member together with
// its key.
func printedElements(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for at := 1; at < len(text)-1; {
			end := printedEnd(text, at)
			if !yield(text[at:end]) {
				return
			}
			at = end + len(", ")
		}
	}
}

// printedElement finds an element of a printed array; "" if there is none.
func printedElement(text string, index int64) string {
	for element := range printedElements(text) {
		index--
		if index < 0 {
			return element
		}
	}
	return ""
}

// printedContains reports whether a text of AppendJSON has the kind of want, and contains it. ok is false if the text
// cannot tell.
func printedContains(text string, want *JSON) (contains, ok bool) {
	switch want.Kind {
	case JSONObject:
		return printedHasMembers(text, want)
	case JSONArray:
		contains, ok = text[0] == '[', true
		for i := 0; i < len(want.Elems) && contains && ok; i++ {
			contains, ok = printedHasElement(text, want.Elems[i])
		}
		return contains, ok
	case JSONNull:
		return text == "null", true
	case JSONBool:
		return text == strconv.FormatBool(want.Bool), true
	case JSONString:
		if text[0] != '"' || len(text) < 2 {
			return false, true
		}
		return text[1:len(text)-1] == want.Text, strings.IndexByte(text, '\\') < 0
	case JSONNumber:
		var d apd.Decimal
		if !setSmallNumeric(&d, text) {
			return false, text[0] != '-' && !isDigit(text[0])
		}
		order, ok := CompareSmall(&d, want.Number)
		return ok && order == 0, ok || d.Negative != want.Number.Negative && !want.Number.IsZero()
	}
	return false, false
}

// printedMember finds a member in a text that AppendJSON has printed, so the keys are sorted. It returns "" if there
// is no such member. ok is false if the search meets a key with escapes.
func printedMember(text, key string) (member string, ok bool) {
	if text[0] != '{' {
		return "", true
	}
	for at := 1; at < len(text) && text[at] == '"'; {
		end := at + 1
		for end < len(text) && text[end] != '"' && text[end] != '\\' {
			end++
		}
		start := end + len(`": `)
		if start >= len(text) || text[end] == '\\' {
			return "", false
		}
		order := compareKeys(text[at+1:end], key)
		if order > 0 {
			break
		}
		end = printedEnd(text, start)
		if order == 0 {
			return text[start:end], true
		}
		at = end + len(", ")
	}
	return "", true
}

// printedEnd returns the end of the member that starts at position at.
func printedEnd(text string, at int) int {
	for depth := 0; at < len(text); at++ {
		switch text[at] {
		case '"':
			at = closingQuote(text, at)
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth < 0 {
				return at
			}
		case ',':
			if depth == 0 {
				return at
			}
		}
	}
	return len(text)
}

// closingQuote returns the position of the quote that ends the string which opens at a position.
func closingQuote(text string, at int) int {
	if n := strings.IndexByte(text[at+1:], '"'); n >= 0 && text[at+n] != '\\' {
		return at + 1 + n
	}
	for at++; at < len(text) && text[at] != '"'; at++ {
		if text[at] == '\\' {
			at++
		}
	}
	return at
}
