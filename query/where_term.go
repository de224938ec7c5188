package query

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// term is a simplified form of a condition that can tell a scan where to read. It consists of comparisons with known
// values, combined by AND and OR. A value is known if it can be computed before the rows are read.
//
// For example, the term of entry_id > $1 AND f(a, b) is just entry_id > $1. A term is true for every row that
// satisfies the condition, and may be true for others, so the condition must still be checked. The zero term is true
// for all rows.
type term struct {
	kind       termKind
	comparison        // for a comparedTerm
	cond       expr   // for a knownTerm
	parts      []term // for an andTerm or an orTerm
}

type termKind uint8

const (
	trueTerm  termKind = iota
	knownTerm          // a condition on known values alone, such as $1 IS NULL
	comparedTerm
	andTerm
	orTerm
)

// comparison is "operand op value", where the operand is computed from the row, and the value is known in advance.
type comparison struct {
	column  int // the operand's column, or -1 if only an index can answer the comparison
	operand expr
	op      string // = < <= > >=, isNullOp, notNullOp, or ~~ and ~ for patterns
	value   expr
	isList  bool // value is an array, and any of its elements may satisfy op
	t       OID  // the type of value, or of its elements
}

const isNullOp, notNullOp = "IS NULL", "IS NOT NULL"

// operators are those of a comparison, other than patterns.
var operators = map[string]struct{ commuted, negated string }{
	"=": {"=", ""}, "<": {">", ">="}, "<=": {">=", ">"}, ">": {"<", "<="}, ">=": {"<=", "<"},
}

func (c comparison) isPattern() bool { return c.op == "~~" || c.op == "~" }

// termOf converts a condition to a term. isKnown reports which expressions can be evaluated before the rows are read.
func termOf(cond expr, isKnown func(expr) bool) term { return termReader(isKnown).read(cond, false) }

type termReader func(expr) bool

// read returns the term of cond, or of NOT cond.
func (isKnown termReader) read(cond expr, not bool) term {
	switch e := cond.(type) {
	case *attempt:
		return isKnown.read(e.expr, not)
	case *negation:
		return isKnown.read(e.arg, !not)
	case *nullTest:
		if not && e.arg.typ() != datum.RecordOID { // a record can fail both IS NULL and IS NOT NULL
			cond, not = &nullTest{arg: e.arg, not: !e.not}, false
		}
	case *column, *textCast:
		if !isKnown(e) {
			return term{kind: comparedTerm, comparison: equalsBool(e, datum.Bool(!not))}
		}
	case *junction:
		parts := mapped(e.args, func(arg expr) term { return isKnown.read(arg, not) })
		if e.or != not {
			return anyOf(parts...)
		}
		return allOf(parts...)
	case *quantifiedQuery:
		if list := e.comparisons(); len(list) > 1 && !not && isKnown(list[0].value) {
			return allOf(mapped(list, func(c comparison) term { return term{kind: comparedTerm, comparison: c.of(c.operand)} })...)
		}
	case *rowComparison:
		rest := term{}
		for i := range slices.Backward(e.equals) {
			rest = anyOf(isKnown.read(e.last[i], not), allOf(isKnown.read(e.equals[i], false), rest))
		}
		return rest
	case *caseExpr:
		rest := isKnown.read(e.fallback, not)
		for i, when := range slices.Backward(e.conds) {
			otherwise := isKnown.read(&boolTest{arg: when, want: datum.Bool(true), not: true}, false)
			rest = anyOf(allOf(isKnown.read(when, false), isKnown.read(e.results[i], not)), allOf(otherwise, rest))
		}
		return rest
	}
	if isKnown(cond) && !hasSubquery(cond) {
		if not {
			cond = &negation{arg: cond}
		}
		return term{kind: knownTerm, cond: cond}
	}
	c := isKnown.comparisonOf(cond)
	if not {
		c.op = operators[c.op].negated
	}
	if c.op == "" || !isKnown(c.value) {
		return term{}
	}
	return term{kind: comparedTerm, comparison: c.of(c.operand)}
}

// The method of returns a copy of the comparison that has another operand.
func (c comparison) of(operand expr) comparison {
	c.operand = operand
	if source := cmp.Or(bareColumn(withoutWidening(operand)), clockOf(operand).column); source != nil && c.column >= 0 {
		c.column = source.index
	} else {
		c.column = -1
	}
	return c
}

// comparisonOf splits a condition into an operand and a value. If cond is not a comparison, op is empty in the result.
func (isKnown termReader) comparisonOf(cond expr) comparison {
	switch e := cond.(type) {
	case *boolTest:
		if !e.not && !e.want.IsNull() {
			return equalsBool(e.arg, e.want)
		}
	case *nullTest:
		c := comparison{column: -1, operand: e.arg, op: isNullOp, value: newConstant(datum.Null, e.arg.typ()), t: e.arg.typ()}
		if e.not {
			c.op = notNullOp
		}
		return c
	case *quantified:
		if !e.all && e.compare.name == "=" {
			return comparison{operand: e.left, op: "=", value: e.array, isList: true, t: e.slot.t}
		}
	case *quantifiedQuery:
		if list := e.comparisons(); len(list) == 1 {
			return list[0]
		}
	case *existsHint:
		return comparison{operand: e.operand, op: "=", value: e.values, isList: true, t: e.values.key.typ()}
	case *call2:
		c := comparison{operand: e.left, op: e.name, value: e.right, t: e.right.typ()}
		switch op, orders := operators[e.name]; {
		case e.op == nil:
		case isKnown(e.left):
			return comparison{operand: e.right, op: op.commuted, value: e.left, t: e.left.typ()}
		case orders, c.isPattern() && !hasSubquery(c.value):
			return c
		}
	}
	return comparison{}
}

func equalsBool(operand expr, v Value) comparison {
	return comparison{column: -1, operand: operand, op: "=", value: newConstant(v, datum.BoolOID), t: datum.BoolOID}
}

func (t term) isTrue() bool     { return t.kind == trueTerm }
func (t term) isEquality() bool { return t.op == "=" && !t.isList }

// conjuncts flattens the ANDs at the top of the term.
func (t term) conjuncts() (list []term) {
	if t.kind != andTerm {
		return []term{t}
	}
	for _, part := range t.parts {
		list = append(list, part.conjuncts()...)
	}
	return list
}

func allOf(parts ...term) term {
	if parts = slices.DeleteFunc(parts, term.isTrue); len(parts) == 0 {
		return term{}
	}
	return term{kind: andTerm, parts: parts}
}

func anyOf(parts ...term) term {
	if slices.ContainsFunc(parts, term.isTrue) {
		return term{}
	}
	return term{kind: orTerm, parts: parts}
}

// limits reports whether the term can restrict a scan. The function useful says which comparisons can do that. An AND
// needs one part that restricts the scan. An OR needs one such part too. Each of its other parts must also restrict the
// scan, unless known values may make that part false, as with $1 IS NULL.
func (t term) limits(useful func(comparison) bool) bool {
	found := t.kind == comparedTerm && useful(t.comparison)
	for _, part := range t.parts {
		if part.limits(useful) {
			found = true
		} else if t.kind == orTerm && !part.mayBeRuledOut() {
			return false
		}
	}
	return found
}

// mayBeRuledOut reports whether known values can make the term false for all rows.
func (t term) mayBeRuledOut() bool {
	return t.kind == knownTerm || slices.ContainsFunc(t.parts, term.mayBeRuledOut)
}

// isPlain reports whether a condition is a comparison or an OR of comparisons, without IN (SELECT …).
func isPlain(cond expr) bool {
	switch e := cond.(type) {
	case *junction:
		return e.or && !slices.ContainsFunc(e.args, func(arg expr) bool { return !isPlain(arg) })
	case *call2, *quantified:
		return !isFixed(e)
	}
	return false
}
