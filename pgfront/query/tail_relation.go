package query

import (
	"slices"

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
			if !isNull(value) && !isExact(operand.typ()) && !isPlainComparison(cond, text) {
				return false // 2 = 2.00, but they differ in other ways
			}
			cond = rewrite(cond, func(e expr) expr {
				if e.typ() == operand.typ() && e.String() == text {
					return value
				}
				return nil
			})
			if readsEntry(cond) {
				return false
			}
			v, ok := fixedValue(cond, &frame{run: r})
			return ok && !v.IsTrue()
		})
	})
}

func isPlainComparison(cond expr, operand string) bool {
	t := termOf(cond, isKnownValue)
	return t.kind == comparedTerm && !t.isPattern() && t.operand.String() == operand
}

func isKnownValue(e expr) bool { return !readsEntry(e) && isFixedInRun(e) }

// requiredValue splits a condition that leaves only one value for an operand. Otherwise it returns nil.
func requiredValue(cond expr) (operand, value expr) {
	if c, ok := cond.(*namedColumn); ok {
		return c, newConstant(datum.Bool(true), datum.BoolOID)
	}
	t := termOf(cond, isKnownValue)
	if t.kind != comparedTerm || t.t == datum.RecordOID {
		return nil, nil
	}
	isAlike := t.operand.typ() == t.t || datum.IsInteger(t.operand.typ()) && datum.IsInteger(t.t)
	if t.op == isNullOp || t.isEquality() && isAlike {
		return t.operand, t.value
	}
	return nil, nil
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

// relates reports whether the comparison says which entries count. One that includes the entry's own position does so only
// with orItself. Only entry_id can be the target of a reference: any other column may repeat the value that refers to it.
func (c comparisonBetween) relates(stream *relation.Desc, orItself bool) bool {
	isID := func(e expr) bool { return isColumn(e, stream, stream.EntryID) }
	switch byID := c.op == "=" && isID(c.other); {
	case !readsEntry(c.other) || !readsEntry(c.own):
		return false
	case byID && isID(c.own):
		return orItself
	case byID && !contains(c.own, isID):
		return true
	}
	return c.asksForEarlier(stream, orItself)
}

// asksForEarlier recognizes entry_id <= entry_id, version = version - 1, appended_at < appended_at and the like.
func (c comparisonBetween) asksForEarlier(stream *relation.Desc, orItself bool) bool {
	other, own := withoutOffset(c.other, "+"), withoutOffset(c.own, "-")
	areBoth := func(index int) bool { return isColumn(other, stream, index) && isColumn(own, stream, index) }
	isStrict := c.op == "<" || (other != c.other || own != c.own) && (c.op == "<=" || c.op == "=")
	if areBoth(stream.EntryID) || stream.Key != nil && stream.Key.Version > 0 && areBoth(stream.Key.Version) {
		return isStrict || orItself && c.op == "<="
	}
	return isStrict && areBoth(stream.AppendedAt) // BETWEEN on times has the entry itself by oversight
}

func withoutOffset(e expr, op string) expr {
	if c, ok := e.(*call2); ok && c.name == op && isAboveZero(c.right) {
		return c.left
	}
	return e
}

func isAboveZero(e expr) bool {
	c, ok := e.(*constant)
	if !ok || c.value.IsNull() {
		return false
	}
	if c.typ() == datum.IntervalOID {
		span := c.value.Interval()
		parts := []int64{int64(span.Months), int64(span.Days), span.Micros}
		return slices.Min(parts) >= 0 && slices.Max(parts) > 0
	}
	return datum.IsInteger(c.typ()) && c.value.Int() > 0
}

func isColumn(e expr, stream *relation.Desc, index int) bool {
	c, ok := e.(*namedColumn)
	return ok && index >= 0 && c.name == stream.Columns[index].Name
}

func readsEntry(e expr) bool {
	return contains(e, func(e expr) bool { _, is := e.(*namedColumn); return is })
}
