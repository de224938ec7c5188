package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// These rules recognize conditions that say how a tail's entry is related to another one of its stream: see tail_self.go.
// All expressions are those of a tracedEntry. What a rule misses costs a warning, so each may be incomplete.

// excludes reports whether an equality on one entry contradicts a condition on another, as kind = 'a' does kind <> 'a'.
func (r *run) excludes(one, other tracedEntry) bool {
	return slices.ContainsFunc(one.conds, func(cond expr) bool {
		operand, value := requiredValue(cond)
		if operand == nil {
			return false
		}
		text := operand.String()
		return slices.ContainsFunc(other.conds, func(cond expr) bool {
			cond = rewrite(cond, func(e expr) expr {
				if e.typ() == operand.typ() && e.String() == text {
					return value
				}
				return nil
			})
			if fieldsIn(cond) != nil {
				return false
			}
			v, ok := fixedValue(cond, &frame{run: r})
			return ok && !v.IsTrue()
		})
	})
}

// requiredValue splits a condition that leaves only one value for an operand. Otherwise it returns nil.
func requiredValue(cond expr) (operand, value expr) {
	if c, ok := cond.(*namedColumn); ok {
		return c, newConstant(datum.Bool(true), datum.BoolOID)
	}
	t := termOf(cond, func(e expr) bool { return fieldsIn(e) == nil && isFixedInRun(e) })
	if t.kind != comparedTerm || (!t.isEquality() && t.op != isNullOp) || t.t == datum.RecordOID {
		return nil, nil
	}
	if own := t.operand.typ(); own != t.t && !(datum.IsInteger(own) && datum.IsInteger(t.t)) {
		return nil, nil
	}
	return t.operand, t.value
}

// comparisonBetween is "other op own". other is over an entry of a stream, and own over that of its tail. Either may be nil.
type comparisonBetween struct {
	other expr
	op    string
	own   expr
}

// comparisonsIn returns the comparisons among some conditions, each with its operands in both orders.
func comparisonsIn(conds []expr) (list []comparisonBetween) {
	for _, cond := range conds {
		if c, ok := cond.(*call2); ok && operators[c.name].commuted != "" {
			list = append(list, comparisonBetween{c.left, c.name, c.right}, comparisonBetween{c.right, operators[c.name].commuted, c.left})
		}
	}
	return list
}

// relates reports whether the comparison is of different fields, as id = parent is, or asks for earlier entries, as
// entry_id < entry_id and version = version - 1 do.
func (c comparisonBetween) relates(stream *relation.Desc) bool {
	other, own := fieldsIn(c.other), fieldsIn(c.own)
	if other == nil || own == nil {
		return false
	}
	overlap := slices.ContainsFunc(other, func(a string) bool {
		return slices.ContainsFunc(own, func(b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) })
	})
	switch {
	case !overlap:
		return c.op == "="
	case !isPosition(c.other, stream) || !isPosition(c.own, stream):
		return false
	case !datum.IsInteger(c.own.typ()): // a window of time that ends with the entry may have it by oversight
		return c.op == "<"
	}
	return c.op == "<" || c.op == "<=" || (c.op == "=" && c.other.String() != c.own.String())
}

// isOfSameEntry reports whether the comparison is entry_id = entry_id.
func (c comparisonBetween) isOfSameEntry(stream *relation.Desc) bool {
	return c.op == "=" && isColumn(c.other, stream, stream.EntryID) && isColumn(c.own, stream, stream.EntryID)
}

// isPosition reports whether e is a column that rises with the entries, or such a column plus or minus something.
func isPosition(e expr, stream *relation.Desc) bool {
	if c, ok := e.(*call2); ok && (c.name == "+" || c.name == "-") {
		e = c.left
	}
	return isColumn(e, stream, stream.EntryID) || isColumn(e, stream, stream.AppendedAt) ||
		(stream.Key != nil && stream.Key.Version > 0 && isColumn(e, stream, stream.Key.Version))
}

func isColumn(e expr, stream *relation.Desc, index int) bool {
	c, ok := e.(*namedColumn)
	return ok && index >= 0 && c.name == stream.Columns[index].Name
}

// fieldsIn returns a path for each column or field of JSON that e reads. That of a whole is a prefix of those of its parts.
func fieldsIn(e expr) (paths []string) {
	walk(e, func(e expr) bool {
		switch e := e.(type) {
		case *namedColumn:
			paths = append(paths, e.name+"\x00")
		case *call2:
			if field, ok := e.right.(*constant); ok && (e.name == "->" || e.name == "->>") {
				paths = append(paths, mapped(fieldsIn(e.left), func(path string) string { return path + field.String() + "\x00" })...)
				return false
			}
		}
		return true
	})
	return paths
}
