package query

import "slices"

// groupPacker narrows the rows that an aggregation puts aside to the columns that it reads, followed by the keys that are
// not columns. A stream's rows have a place for each of its columns, of which there may be hundreds.
type groupPacker struct {
	columns      []int // of the input
	keys         []int // where each key is in a packed row
	narrow, wide []Value
}

func (l *groupLayout) packer() *groupPacker {
	if l.packed != nil {
		return l.packed
	}
	p := &groupPacker{columns: l.node.inputColumns(), wide: make([]Value, l.node.width)}
	width := len(p.columns)
	for _, key := range l.node.keys {
		if c, ok := key.(*column); ok {
			p.keys = append(p.keys, slices.Index(p.columns, c.index))
		} else {
			p.keys = append(p.keys, width)
			width++
		}
	}
	p.narrow, l.packed = make([]Value, width), p
	return p
}

// inputColumns lists the columns that groups keep or aggregates read. A correlated subquery may read any.
func (n *aggNode) inputColumns() (columns []int) {
	exprs := slices.Clone(n.keys)
	for _, c := range n.calls {
		exprs = append(append(exprs, c.filter), c.args...)
		for _, k := range c.order {
			exprs = append(exprs, k.e)
		}
	}
	read := slices.Clone(n.keep)
	for _, e := range exprs {
		walk(e, func(e expr) bool {
			switch e := e.(type) {
			case *column:
				read[e.index] = true
			case *computed:
				read[*e.slot] = true
			}
			return true
		})
	}
	all := slices.ContainsFunc(exprs, correlates)
	for i := range n.width {
		if all || read[i] {
			columns = append(columns, i)
		}
	}
	return columns
}

// pack returns a row that is valid until the next call.
func (p *groupPacker) pack(row, keys []Value) []Value {
	for i, column := range p.columns {
		p.narrow[i] = row[column]
	}
	for k, i := range p.keys {
		p.narrow[i] = keys[k]
	}
	return p.narrow
}

// unpack is the inverse of pack. It stores the keys in keys.
func (p *groupPacker) unpack(packed, keys []Value) []Value {
	for i, column := range p.columns {
		p.wide[column] = packed[i]
	}
	for k, i := range p.keys {
		keys[k] = packed[i]
	}
	return p.wide
}
