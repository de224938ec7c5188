package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// keysOf returns the rows whose indexed column satisfies a comparison with at least one of the given values.
func keysOf(c comparison, values []Value) selection {
	key := relation.IndexKey{Column: c.column, Values: make([]Value, 0, len(values))}
	for _, v := range values {
		if c.isPattern() {
			var ok bool
			if v, ok = onlyMatch(c.op, v); !ok {
				return selection{}
			}
		}
		if !v.IsNull() {
			key.Values = append(key.Values, v)
		}
	}
	return selection{keys: []relation.IndexKey{key}}
}

// uniteKeys returns the union of two lists of keys. For a column that both lists restrict, it combines their values.
// It drops a key whose column only one list restricts.
func uniteKeys(keys, others []relation.IndexKey) []relation.IndexKey {
	out := keys[:0]
	for _, key := range keys {
		if i := slices.IndexFunc(others, func(k relation.IndexKey) bool { return k.Column == key.Column }); i >= 0 {
			key.Values = append(key.Values, others[i].Values...)
			out = append(out, key)
		}
	}
	return out
}

// bareColumn returns e's column if e is a plain column, or a relabeling of one that does not affect equality.
// Otherwise it returns nil.
func bareColumn(e expr) *column {
	switch e := e.(type) {
	case *column:
		return e
	case *relabel:
		changesSign := (e.t == datum.Int4OID) != (e.arg.typ() == datum.Int4OID) // an oid is unsigned
		if e.t != datum.BPCharOID && !changesSign {                             // char(n) ignores trailing spaces
			return bareColumn(e.arg)
		}
	}
	return nil
}

// onlyMatch returns the text that a pattern matches, if it matches exactly one. Tools look up a name with LIKE 'name',
// and psql with ~ '^(name)$'.
func onlyMatch(operator string, pattern Value) (v Value, ok bool) {
	special, p := "%_", pattern.Str()
	if operator == "~" {
		special = `^$.*+?()[]{}|`
		if p, ok = strings.CutPrefix(p, "^"); !ok {
			return v, false
		}
		if p, ok = strings.CutSuffix(p, "$"); !ok {
			return v, false
		}
		if strings.HasPrefix(p, "(") && strings.HasSuffix(p, ")") {
			p = p[1 : len(p)-1]
		}
	}
	p, ok = literalPrefix(p, special)
	return datum.String(p), ok
}

// likePrefix returns the text with which all matches of a pattern of LIKE begin.
func likePrefix(pattern Value) string {
	prefix, _ := literalPrefix(pattern.Str(), "%_")
	return prefix
}

// literalPrefix returns the text before the first special character of a pattern, and whether that is all of it.
func literalPrefix(p, special string) (prefix string, whole bool) {
	var b strings.Builder
	for i := 0; i < len(p); i++ {
		switch {
		case strings.IndexByte(special, p[i]) >= 0:
			return b.String(), false
		case p[i] != '\\':
			b.WriteByte(p[i])
		case i+1 == len(p) || isAlphanumeric(p[i+1]): // in a regular expression, such an escape has a special meaning
			return b.String(), false
		default:
			i++
			b.WriteByte(p[i])
		}
	}
	return b.String(), true
}

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}
