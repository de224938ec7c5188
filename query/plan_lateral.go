package query

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/query/relation"
)

// lateralRows are the rows of a join whose right input is opened for each left row, which it sees as the row of its
// outer frame.
type lateralRows struct {
	base
	node  *joinNode
	left  Rows
	right Rows // the rows for the current left row; nil between two left rows
	hit   bool // a right row has matched the current left row
	cond  expr
	f     frame
}

func (n *joinNode) lateralRows(left Rows, r *run, outer *frame) *lateralRows {
	return &lateralRows{node: n, left: left, cond: conjunction(n.rest), f: frame{outer: outer, run: r},
		base: base{row: make([]Value, n.leftWidth+n.rightWidth)}}
}

func (it *lateralRows) Next(ctx context.Context) bool {
	it.resume()
	for it.err == nil {
		switch {
		case it.f.run.Tick() != nil:
			return it.fail(it.f.run.Ctx.Err())
		case it.right == nil:
			if !it.left.Next(ctx) {
				return it.fail(it.left.Err())
			}
			it.openRight(it.left.Row())
		case it.right.Next(ctx):
			copy(it.row[it.node.leftWidth:], it.right.Row())
			if it.matches() {
				it.hit = true
				return true
			}
		case it.right.Err() == relation.ErrPaused:
			return it.fail(relation.ErrPaused)
		default:
			it.err = cmp.Or(it.right.Err(), it.right.Close())
			it.right = nil
			if it.err == nil && !it.hit && it.node.kind == leftJoin {
				clear(it.row[it.node.leftWidth:])
				return true
			}
		}
	}
	return false
}

func (it *lateralRows) openRight(left []Value) {
	copy(it.row, left)
	outer := &frame{row: it.row[:it.node.leftWidth], outer: it.f.outer, run: it.f.run}
	it.right, it.err = it.node.right.open(it.f.run, outer)
	it.hit, it.err = false, atEntry(it.err, it, it.row)
}

func (it *lateralRows) matches() bool {
	if it.cond == nil {
		return true
	}
	it.f.row = it.row
	v, err := it.cond.eval(&it.f)
	it.err = atEntry(err, it, it.row)
	return err == nil && v.IsTrue()
}

func (it *lateralRows) Close() error {
	err := it.left.Close()
	if it.right != nil {
		err = cmp.Or(err, it.right.Close())
		it.right = nil
	}
	return err
}
