package datum

import (
	"strconv"
	"strings"
	"unsafe"

	"github.com/cockroachdb/apd/v3"
)

// jsonText is a jsonb as AppendJSON prints it, which is how a row stores it. Printing it, storing it again and
// looking up a member need no tree, so the tree is built on first use.
type jsonText struct {
	text string
	tree *JSON
}

// set makes j the document of a text, and returns it as a value.
func (j *jsonText) set(text string) Value {
	j.text = text
	return Value{kind: KindJSON, num: 1, ptr: unsafe.Pointer(j)}
}

func (j *jsonText) parsed() *JSON {
	if j.tree == nil {
		tree, err := ParseJSON(j.text)
		if err != nil {
			panic("a stored jsonb is not valid: " + err.Error())
		}
		j.tree = tree
	}
	return j.tree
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

// appendJSONB prints a jsonb.
func appendJSONB(buf []byte, v Value) []byte {
	if text, ok := v.JSONText(); ok {
		return append(buf, text...)
	}
	return AppendJSON(buf, v.JSON())
}

// MemberOfText is -> or ->> for a jsonb that is held as text; asText says which. ok is false if the tree is needed.
func MemberOfText(doc Value, key string, asText bool) (v Value, ok bool) {
	text, ok := doc.JSONText()
	if !ok {
		return Null, false
	}
	switch member, ok := printedMember(text, key); {
	case !ok || member == "" || asText && member == "null":
		return Null, ok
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
	if !ok || text[0] != '{' || want.Kind != JSONObject {
		return false, false
	}
	for i, key := range want.Keys {
		member, ok := printedMember(text, key)
		if !ok || member == "" {
			return false, ok
		}
		if same, ok := printedEquals(member, want.Elems[i]); !ok || !same {
			return false, ok
		}
	}
	return true, true
}

// printedEquals compares a text of AppendJSON with a scalar. ok is false if the text cannot tell.
func printedEquals(text string, want *JSON) (same, ok bool) {
	switch want.Kind {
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
		return order == 0, ok
	}
	return false, false
}

// printedMember finds a member in a text of AppendJSON, whose keys are in order; "" if there is none. ok is false if a
// key with escapes is in the way.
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

// printedEnd returns where the member ends that starts at a position.
func printedEnd(text string, at int) int {
	for depth := 0; at < len(text); at++ {
		switch text[at] {
		case '"':
			for at++; at < len(text) && text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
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
