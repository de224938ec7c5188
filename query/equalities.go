package query

import "github.com/walle-log/walle/query/datum"

// leadingEqualities counts the leading conditions of the form x = v that have the same x, and values v of one type
// that do not depend on the row. A single lookup in an index of the values decides all of them.
func leadingEqualities(conds []expr, isValue func(expr) bool) int {
	if len(conds) == 0 {
		return 0
	}
	first, ok := conds[0].(*call2)
	if !ok || !first.hashes() || !isValue(first.right) || isVolatile(first.left) {
		return 0
	}
	text, n := "", 1
	for ; n < len(conds); n++ {
		c, ok := conds[n].(*call2)
		if !ok || !c.hashes() || !isValue(c.right) || c.right.typ() != first.right.typ() {
			break
		}
		if c.left == first.left {
			continue
		}
		if text == "" {
			text = first.left.String()
		}
		if c.left.String() != text {
			break
		}
	}
	return n
}

func isConstant(e expr) bool { _, is := e.(*constant); return is }

func isConstantOrParam(e expr) bool { _, is := e.(*paramRef); return is || isConstant(e) }

// joinEqualities rewrites adjacent operands x = a OR x = b as x = ANY (ARRAY[a, b]). Then x is looked up among the
// values, and a scan can seek to the matching entries.
func joinEqualities(args []expr) []expr {
	var out []expr
	for len(args) > 0 {
		n := max(leadingEqualities(args, isConstantOrParam), 1)
		if n > 1 && datum.ArrayType(args[0].(*call2).right.typ()) != 0 {
			out = append(out, equalToAny(args[:n]))
		} else {
			out = append(out, args[:n]...)
		}
		args = args[n:]
	}
	return out
}

func equalToAny(equalities []expr) expr {
	first := equalities[0].(*call2)
	elem := first.right.typ()
	values := mapped(equalities, func(e expr) expr { return e.(*call2).right })
	s := &slot{t: elem}
	compare := first.with([]expr{first.left, s}).(*call2)
	return newQuantified(first.left, &arrayExpr{args: values, elem: elem, t: datum.ArrayType(elem)}, compare, s, false)
}

// branches finds the branch of a CASE whose first conditions compare one operand with constants.
type branches struct {
	operand expr
	index   *datum.ValueIndex
	count   int // the number of leading conditions that the index decides
}

// minBranches is the number of branches from which an index is faster.
const minBranches = 4

func newBranches(conds []expr) *branches {
	n := leadingEqualities(conds, isConstant)
	if n < minBranches {
		return &branches{}
	}
	values := make([]Value, n)
	for i, c := range conds[:n] {
		values[i] = c.(*call2).right.(*constant).value
	}
	first := conds[0].(*call2)
	return &branches{operand: first.left, index: datum.NewValueIndex(first.right.typ(), values), count: n}
}

// find returns the position of the first condition that is true. If none of the indexed conditions is true, it returns
// the position of the first condition that is not indexed, and found is false.
func (b *branches) find(f *frame) (place int, found bool, err error) {
	if b.count == 0 {
		return 0, false, nil
	}
	v, err := b.operand.eval(f)
	if err != nil {
		return 0, false, err
	}
	if place, found = b.index.Find(v); found {
		return place, true, nil
	}
	return b.count, false, nil
}
