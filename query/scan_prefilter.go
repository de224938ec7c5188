package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// prefiltersOf converts the leading conditions of a filter to Prefilters. It stops at the first condition that cannot
// be converted, because filtering ahead of that condition could hide its error.
func prefiltersOf(filter []expr, f *frame) []relation.Prefilter {
	var list []relation.Prefilter
	for _, e := range filter {
		p, ok := prefilterOf(e, f)
		if !ok {
			break
		}
		list = append(list, p)
	}
	return list
}

var prefilterComparisons = map[intOp]relation.Comparison{
	intEqual: relation.Equal, intUnequal: relation.Unequal, intLess: relation.Less, intLessEqual: relation.LessEqual, intGreater: relation.Greater, intGreaterEqual: relation.GreaterEqual,
}

func prefilterOf(e expr, f *frame) (p relation.Prefilter, ok bool) {
	c, ok := e.(*call2)
	if !ok || c.op == nil {
		return p, false
	}
	value, ok := fixedValue(c.right, f)
	if !ok || value.IsNull() {
		return p, false
	}
	if col := bareColumn(c.left); col != nil && col.t == datum.DateOID && c.right.typ() == datum.TimestampOID { // date + interval
		op, compares := prefilterComparisons[intOps[c.name]]
		days, rest := value.Int()/day.Microseconds(), value.Int()%day.Microseconds()
		return relation.Prefilter{Column: col.index, Op: op, Value: days}, compares && rest == 0
	}
	if col := bareColumn(c.left); col != nil && c.name == "=" && equalByBytes(c.left.typ(), c.right.typ()) {
		return relation.Prefilter{Column: col.index, Kind: relation.PrefilterWhole, Text: value.Str()}, true
	}
	if col, text := excerptOf(c, value); col != nil {
		return relation.Prefilter{Column: col.index, Kind: relation.PrefilterExcerpt, Text: text}, true
	}
	if col, test := textTestOf(c, value.Str()); test != nil {
		return relation.Prefilter{Column: col.index, Kind: relation.PrefilterTest, Test: test}, true
	}
	if p.Op, ok = prefilterComparisons[c.ints]; !ok {
		return p, false
	}
	p.Value = value.Int()
	switch left := c.left.(type) {
	case *column:
		p.Column = left.index
		return p, true
	case *call1:
		col, ok := left.arg.(*column)
		if !ok || col.t != datum.ByteaOID || left.name != "octet_length" && left.name != "length" {
			return p, false
		}
		p.Kind, p.Column = relation.PrefilterLength, col.index
		return p, true
	case *call2:
		return p, ofPair(&p, left, f)
	}
	return p, false
}

// textTestOf recognizes column <> text and column LIKE text. It returns a test that every matching value passes, or
// nil.
func textTestOf(c *call2, text string) (*column, func(Value) bool) {
	col := bareColumn(c.left)
	switch {
	case col == nil || c.left.typ() != datum.TextOID || c.right.typ() != datum.TextOID:
	case c.name == "<>":
		return col, func(v Value) bool { return !v.IsNull() && v.Str() != text }
	case c.name == "~~" && len(text) < 256 && !strings.Contains(text, `\`): // an escape at the end is an error
		longest := ""
		for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '%' || r == '_' }) {
			if len(part) > len(longest) {
				longest = part
			}
		}
		return col, func(v Value) bool { return !v.IsNull() && strings.Contains(v.Str(), longest) }
	}
	return nil, nil
}

// excerptOf recognizes doc @> value and doc ->> key = value. It returns the document's column, and a text that a
// matching document must contain. For any other condition, the column is nil.
func excerptOf(c *call2, value Value) (*column, string) {
	doc := documentOf(c.left)
	switch {
	case doc == nil || large(value):
	case c.name == "@>" && c.right.typ() == datum.JSONBOID:
		return doc, value.JSON().Excerpt()
	case c.name == "=" && equalByBytes(c.left.typ(), c.right.typ()):
		if quoted := datum.AppendJSONString(nil, value.Str()); len(quoted) == len(value.Str())+len(`""`) { // no escapes
			return doc, value.Str()
		}
	}
	return nil, ""
}

// documentOf returns the jsonb column from which e selects a part, if that selection cannot fail. Otherwise it returns
// nil.
func documentOf(e expr) *column {
	switch e := e.(type) {
	case *column:
		if e.t == datum.JSONBOID {
			return e
		}
	case *call2:
		if slices.Contains([]string{"->", "->>", "#>", "#>>"}, e.name) && isConstantOrParam(e.right) {
			return documentOf(e.left)
		}
	}
	return nil
}

// equalByBytes reports whether values of the two types are equal exactly if their bytes are equal.
func equalByBytes(left, right OID) bool {
	return left == right && (left == datum.ByteaOID || left == datum.TextOID || left == datum.UUIDOID)
}

// ofPair fills in p for column % n or get_byte(column, n). It returns false for any other call.
func ofPair(p *relation.Prefilter, c *call2, f *frame) bool {
	col, isColumn := c.left.(*column)
	n, isFixed := fixedValue(c.right, f)
	if !isColumn || !isFixed || n.IsNull() {
		return false
	}
	p.Column, p.N = col.index, n.Int()
	switch {
	case c.ints == intRemainder && p.N > 0:
		p.Kind = relation.PrefilterRemainder
	case c.op == nil && c.name == "get_byte" && p.N >= 0:
		p.Kind = relation.PrefilterByte
	default:
		return false
	}
	return true
}
