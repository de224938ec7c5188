package query

import "slices"

// groupPacker shrinks the rows that an aggregation spills. A packed row has only the columns that the aggregation
// reads, followed by the keys that are not columns. A stream's row has a value for each of its columns, and there may
// be hundreds.
type groupPacker struct {
	input        rowLayout
	keys         []int // where each key is in a packed row
	narrow, wide []Value
}

func (l *groupLayout) packer() *groupPacker {
	if l.packed != nil {
		return l.packed
	}
	p := &groupPacker{input: l.node.needs(nil).layout(l.node.width), wide: make([]Value, l.node.width)}
	width := len(p.input.columns)
	for _, key := range l.node.keys {
		if c, ok := key.(*column); ok {
			p.keys = append(p.keys, slices.Index(p.input.columns, c.index))
		} else {
			p.keys = append(p.keys, width)
			width++
		}
	}
	p.narrow, l.packed = make([]Value, width), p
	return p
}

// pack returns a row that is valid until the next call.
func (p *groupPacker) pack(row, keys []Value) []Value {
	p.input.pack(p.narrow[:0], row)
	for k, i := range p.keys {
		p.narrow[i] = keys[k]
	}
	return p.narrow
}

// unpack is the inverse of pack. It returns the row, and stores the row's keys in the slice keys.
func (p *groupPacker) unpack(packed, keys []Value) []Value {
	for k, i := range p.keys {
		keys[k] = packed[i]
	}
	return p.input.unpack(p.wide, packed)
}
