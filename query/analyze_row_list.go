package query

// longRowList is the number of rows from which the list of (x, y) IN ((1, 2), …) is put into a hash table. A shorter list
// stays a series of comparisons, so that a scan can look up each row.
const longRowList = 32

// maybeHashedRows takes the comparisons of (x, y) with each row of a long list, and returns the equivalent (x, y) IN
// (VALUES …). If not is true, it returns the negation. ok is false unless all rows consist of constants or parameters, and
// have the same types.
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

// fieldComparisons splits a comparison of two rows into the comparisons of their fields. ok is true only if the right
// row is constant during a run, and no field of the left row can fail.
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
