package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// indexKeys reads the conditions of the filter as values of indexed columns. It leaves inferred ones to seekInferred.
func (n *scanNode) indexKeys(rel relation.Relation, f *frame) []relation.IndexKey {
	indexed, ok := implements[relation.Indexed](rel)
	if !ok {
		return nil
	}
	var list []relation.IndexKey
	for _, e := range n.filter {
		terms := keyTermsOf(e)
		if terms == nil || !indexed.HasIndex(terms[0].column) || n.isInferred(e) {
			continue
		}
		if values, ok := valuesOf(terms, f); ok {
			list = append(list, relation.IndexKey{Column: terms[0].column, Values: values})
		}
	}
	return list
}

// isInferred reports whether a condition is a hint, or takes its values from IN (SELECT …).
func (n *scanNode) isInferred(cond expr) bool {
	return slices.Contains(n.hints, cond) || contains(cond, isQuantifiedQuery)
}

// seekInferred makes a scan that has not begun look up the keys or ids of an inferred condition, unless it reads few
// entries anyway.
func (n *scanNode) seekInferred(it *scanRows) {
	for _, e := range n.filter {
		if len(it.spec.Keys) > 0 || !n.isInferred(e) || !n.looksUp(e) {
			continue
		}
		terms := keyTermsOf(e)
		if !it.seeks(terms[0].column) {
			continue
		}
		values, ok := valuesOf(terms, &it.f)
		if span := it.spans[0]; ok && span.To-max(span.From, 0) >= worthSeeking*int64(len(values)) {
			it.seek(relation.IndexKey{Column: terms[0].column, Values: values, Inferred: true})
		}
	}
}

// looksUp reports whether a condition lists keys or ids of a stream's entries.
func (n *scanNode) looksUp(cond expr) bool {
	terms, entryID := keyTermsOf(cond), n.rel.Desc().EntryID
	if terms == nil || entryID < 0 || slices.ContainsFunc(terms, keyTerm.isPattern) {
		return false
	}
	indexed, ok := implements[relation.Indexed](n.rel)
	return terms[0].column == entryID || ok && indexed.HasIndex(terms[0].column)
}

// keyCondition returns the condition of the filter by which a stream's index finds the rows, or nil.
func (n *scanNode) keyCondition() (inferred expr) {
	for _, e := range n.filter {
		switch {
		case !n.looksUp(e) || keyTermsOf(e)[0].column == n.rel.Desc().EntryID:
		case !n.isInferred(e):
			return e
		case inferred == nil && !n.follow:
			inferred = e
		}
	}
	return inferred
}

// keyTerm compares a column with something that is the same for all rows.
type keyTerm struct {
	column int
	op     string // =, "any" for the elements of an array, or another operator, which may be one of patterns
	value  expr
}

func (t keyTerm) isPattern() bool { return t.op != "=" && t.op != "any" }

// keyTermsOf reads a condition as alternatives on one column; nil if it is any other condition.
func keyTermsOf(e expr) (terms []keyTerm) {
	switch e := e.(type) {
	case *junction:
		for _, arg := range e.args {
			more := keyTermsOf(arg)
			if !e.or || more == nil || terms != nil && more[0].column != terms[0].column {
				return nil
			}
			terms = append(terms, more...)
		}
	case *quantified:
		if !e.all && e.compare.name == "=" && datum.HashCompatible(e.left.typ(), e.slot.t) {
			return keyTermOf(e.left, "any", e.array)
		}
	case *quantifiedQuery:
		if len(e.keys) == 1 {
			return keyTermOf(e.keys[0].left, "any", &subqueryValues{in: e})
		}
	case *existsHint:
		return keyTermOf(e.operand, "any", e.values)
	case *call2:
		switch {
		case e.op == nil || e.name == "=" && !e.hashes():
		case e.name == "=" && bareColumn(e.left) == nil:
			return keyTermOf(e.right, e.name, e.left)
		default:
			return keyTermOf(e.left, e.name, e.right)
		}
	}
	return terms
}

func keyTermOf(left expr, op string, value expr) []keyTerm {
	if c := bareColumn(left); c != nil && isFixed(value) {
		return []keyTerm{{column: c.index, op: op, value: value}}
	}
	return nil
}

// valuesOf returns the values that satisfy some term; ok is false if they cannot be listed.
func valuesOf(terms []keyTerm, f *frame) (values []Value, ok bool) {
	for _, t := range terms {
		if t.isPattern() && hasSubquery(t.value) {
			return nil, false
		}
		v, err := t.value.eval(f)
		switch {
		case err != nil: // the filter has the same error, if it comes to that
			return nil, false
		case v.IsNull() && !t.isPattern():
		case t.op == "any":
			values = append(values, v.Array().Elems...)
		case t.op == "=":
			values = append(values, v)
		default:
			if v, ok = onlyMatch(t.op, v); !ok {
				return nil, false
			}
			values = append(values, v)
		}
	}
	return values, true
}

// bareColumn returns the column whose values e has, perhaps as another type with the same equality.
func bareColumn(e expr) *column {
	switch e := e.(type) {
	case *column:
		return e
	case *relabel:
		if e.typ() != datum.BPCharOID { // which ignores trailing spaces
			return bareColumn(e.arg)
		}
	}
	return nil
}

// onlyMatch returns the only text that matches a pattern, if there is only one. Tools ask for a name by
// LIKE 'name', and psql by ~ '^(name)$'.
func onlyMatch(operator string, pattern Value) (v Value, ok bool) {
	special, p := "", pattern.Str()
	switch operator {
	case "~~":
		special = "%_"
	case "~":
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
	default:
		return v, false
	}
	var b strings.Builder
	for i := 0; i < len(p); i++ {
		switch {
		case strings.IndexByte(special, p[i]) >= 0:
			return v, false
		case p[i] != '\\':
			b.WriteByte(p[i])
		case i+1 == len(p) || isAlphanumeric(p[i+1]): // which means more in a regular expression
			return v, false
		default:
			i++
			b.WriteByte(p[i])
		}
	}
	return datum.String(b.String()), true
}

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}
