package query

import (
	"cmp"
	"context"
)

// sortedGroups are the groups of an aggregation that does not fit into work_mem, and whose groups take more memory with
// each row. The input is read again and sorted by the keys, so that only one group at a time is in memory.
type sortedGroups struct {
	base
	node *aggNode
	f    frame
	aggs []*aggInput
	next int    // of the node's sets
	set  []int  // the present one
	in   Rows   // its rows, each with its keys behind it; nil between two sets
	more bool   // in is on a row that belongs to the next group
	last []byte // the key of the present group
	key  []byte
}

func (it *sortedGroups) Next(ctx context.Context) bool {
	for it.err == nil {
		switch {
		case it.in == nil && it.next == len(it.node.sets):
			return false
		case it.in == nil:
			it.set = it.node.sets[it.next]
			it.next++
			if it.err = it.sort(); it.err != nil {
				return false
			}
			if it.more = it.in.Next(ctx); it.more || len(it.set) > 0 {
				continue
			}
			return it.group(ctx) // of no rows
		case it.more:
			return it.group(ctx)
		default:
			it.err = cmp.Or(it.in.Err(), it.in.Close())
			it.in = nil
		}
	}
	return false
}

// sort reads the input, and sorts it by the keys of the present set.
func (it *sortedGroups) sort() error {
	n, r := it.node, it.f.run
	in, err := n.input.open(r, it.f.outer)
	if err != nil {
		return err
	}
	b, row := r.NewBudget("aggregate").At(n), []Value(nil)
	s := rowSorter{run: r, kept: &b, spilled: n.spilled}
	for in.Next(r.Ctx) {
		it.f.row = in.Row()
		width := len(it.f.row)
		if row == nil {
			row = make([]Value, width+len(n.keys))
			for _, k := range it.set {
				s.by, s.at = append(s.by, sortKey{e: n.keys[k]}), append(s.at, width+k)
			}
		}
		copy(row, it.f.row)
		if err := cmp.Or(r.Tick(), evalAll(n.keys, &it.f, row[width:]), s.add(row)); err != nil {
			return err
		}
	}
	if err := cmp.Or(in.Err(), in.Close()); err != nil {
		return err
	}
	it.in, err = s.finish()
	return err
}

// group makes the row of the next group.
func (it *sortedGroups) group(ctx context.Context) bool {
	n := it.node
	g, b := n.newGroup(it.set, it.aggs), it.f.run.NewGrowingBudget("aggregate").At(n)
	for first := true; it.more; it.more = it.in.Next(ctx) {
		row := it.in.Row()
		width := len(row) - len(n.keys)
		it.key = n.appendKey(it.key[:0], it.set, row[width:])
		if first {
			n.fill(g, it.set, row[:width], row[width:])
			it.last, it.key, first = it.key, it.last, false
		} else if string(it.key) != string(it.last) {
			break
		}
		it.f.row = row[:width]
		for i := range g.aggs {
			if err := cmp.Or(it.f.run.Tick(), g.aggs[i].add(&it.f, &b)); err != nil {
				return it.fail(err)
			}
		}
	}
	if err := cmp.Or(it.in.Err(), n.finish(g, &it.f)); err != nil {
		return it.fail(err)
	}
	it.row = g.row
	return true
}

func (it *sortedGroups) Close() error {
	if it.in == nil {
		return nil
	}
	return it.in.Close()
}
