package query

// longRowList is the number of rows from which (x, y) IN ((1, 2), …) is hashed. A scan looks up each row of a shorter list.
const longRowList = 32

// maybeHashedRows returns (x, y) IN (VALUES …), or its negation, in place of the comparisons with each row of a long list.
// ok is false unless all rows are constants or parameters, and are compared in the same way.
func (a *analyzer) maybeHashedRows(comparisons []expr, not bool, at int32) (_ expr, ok bool) {
	if len(comparisons) < longRowList {
		return nil, false
	}
	first, ok := fieldComparisons(comparisons[0])
	values := &valuesNode{}
	for i := 0; i < len(comparisons) && ok; i++ {
		var fields []*call2
		fields, ok = fieldComparisons(comparisons[i])
		for j := 0; j < len(fields) && ok; j++ {
			ok = len(fields) == len(first) && fields[j].right.typ() == first[j].right.typ() && fields[j].left.String() == first[j].left.String()
		}
		values.rows = append(values.rows, mapped(fields, func(c *call2) expr { return c.right }))
	}
	if !ok {
		return nil, false
	}
	in := quantifiedQuery{subplan: subplan{&query{plan: values}}}
	var equalities []expr
	for _, c := range first {
		value := &slot{t: c.right.typ()}
		equal, err := a.binary("=", c.left, value, at)
		if err != nil {
			return nil, false
		}
		in.slots, equalities = append(in.slots, value), append(equalities, equal)
		in.q.columns = append(in.q.columns, outColumn{t: value.t, typmod: -1})
	}
	hashed := in.comparing(conjunction(equalities))
	if not {
		return &negation{arg: hashed}, hashed.keys != nil
	}
	return hashed, hashed.keys != nil
}

// fieldComparisons returns the parts of a comparison of two rows. ok is false unless the right row is fixed for a run, and
// it does not matter whether a field of the left one is evaluated.
func fieldComparisons(e expr) (fields []*call2, ok bool) {
	rows, ok := e.(*junction)
	for i := 0; ok && i < len(rows.args); i++ {
		c, isCall := rows.args[i].(*call2)
		ok = isCall && c.op != nil && isFixedInRun(c.right) && !mayFail(c.left)
		fields = append(fields, c)
	}
	if !ok {
		return nil, false
	}
	return fields, true
}
