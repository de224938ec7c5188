package query

import "slices"

// columnSet marks some columns of a row. It may be shorter than the row. The nil set has all columns.
type columnSet []bool

func (s columnSet) has(column int) bool { return s == nil || (column < len(s) && s[column]) }

// The method with returns the set, extended by the columns that the given expressions read. That includes the columns
// that their subqueries read.
func (s columnSet) with(exprs ...expr) columnSet {
	if s == nil {
		return nil
	}
	s = slices.Clone(s)
	var visit func(expr) bool
	visit = func(e expr) bool {
		switch e := e.(type) {
		case *column:
			s.add(e.index)
		case *computed:
			s.add(*e.slot)
		}
		if q := queryOf(e); q != nil {
			for _, read := range q.outerReads {
				visit(read)
			}
		}
		return true
	}
	for _, e := range exprs {
		walk(e, visit)
	}
	return s
}

func (s *columnSet) add(column int) {
	if column >= len(*s) {
		*s = append(*s, make(columnSet, column+1-len(*s))...)
	}
	(*s)[column] = true
}

// split divides the set into one set for the first width columns of the row, and one for the remaining columns.
func (s columnSet) split(width int) (first, others columnSet) {
	width = min(width, len(s))
	return s[:width], s[width:]
}

func (s columnSet) layout(width int) rowLayout {
	l := rowLayout{width: width}
	for i := range width {
		if s.has(i) {
			l.columns = append(l.columns, i)
		}
	}
	return l
}

// rowLayout describes packed rows. A step that keeps rows packs them, which means that it stores only the columns that
// are read.
type rowLayout struct {
	width   int // the width of an unpacked row
	columns []int
}

func wholeRows(width int) rowLayout { return columnSet(nil).layout(width) }

// pack appends the columns of a whole row to packed.
func (l rowLayout) pack(packed, row []Value) []Value {
	for _, c := range l.columns {
		packed = append(packed, row[c])
	}
	return packed
}

// unpack puts packed columns into their places in a whole row, and returns that row.
func (l rowLayout) unpack(row, packed []Value) []Value {
	for i, c := range l.columns {
		row[c] = packed[i]
	}
	return row
}

func keyExprs(keys []sortKey) []expr { return mapped(keys, func(k sortKey) expr { return k.e }) }

// callsVolatile reports whether e may call a volatile function, even in a subquery that runs only once.
func callsVolatile(e expr) bool {
	return isVolatile(e) || contains(e, func(e expr) bool { return queryOf(e) != nil && queryOf(e).volatile })
}

// computing returns a copy of the projection that computes only the given columns and the volatile ones. The others
// become null.
func (n *projectNode) computing(columns columnSet) *projectNode {
	if columns == nil {
		return n
	}
	out := *n
	out.exprs = slices.Clone(n.exprs)
	for i, e := range n.exprs {
		if _, handsThrough := e.(*column); !handsThrough && !columns.has(i) && !callsVolatile(e) {
			out.exprs[i] = newConstant(Value{}, e.typ())
		}
	}
	return &out
}

// reading returns the columns that a stream's scan has to decode, for its reader and for its own filter. entry_id,
// term, appended_at and the version are kept whenever the statement names them, even if no step reads them. The
// handling of the transaction's uncommitted rows depends on whether they are named (relation.ScanSpec.Uses).
func (n *scanNode) reading(columns columnSet) []bool {
	desc, used := n.rel.Desc(), slices.Clone(n.used)
	columns = columns.with(append(keyExprs(n.order), n.filter...)...)
	for i := desc.AppendedAt + 1; i < len(used) && desc.AppendedAt >= 0; i++ {
		used[i] = used[i] && (columns.has(i) || (desc.Key != nil && i == desc.Key.Version))
	}
	return used
}
