package query

import (
	"cmp"
	"context"
)

// sortedGroups returns the groups of an aggregation by sorting. It is used if the groups grow with each row, and do
// not fit into work_mem. The input is read again and sorted by the keys, so that only one group at a time is in
// memory. An input that must be read only once is sorted from the start.
type sortedGroups struct {
	base
	groupLayout
	f    frame
	next int   // the index of the next grouping set
	set  []int // the current grouping set
	// The buffer all holds the packed input if there are several grouping sets. A volatile input would otherwise give
	// each set different rows.
	all  *buffer
	in   Rows // the packed rows in the order of the set; nil between two sets
	keys []Value
	more bool   // the sorted input is on a row that belongs to the next group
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
			return it.group(ctx) // a set without keys has a group even without rows
		case it.more:
			return it.group(ctx)
		default:
			it.err = cmp.Or(it.in.Err(), it.in.Close())
			it.in = nil
		}
	}
	return false
}

// sort sorts the input by the keys of the present set.
func (it *sortedGroups) sort() (err error) {
	n, r := it.node, it.f.run
	b := r.rowBudget("aggregate", n)
	s := rowSorter{run: r, kept: &b, spilled: n.spilled}
	for _, k := range it.set {
		s.by, s.at = append(s.by, sortKey{e: n.keys[k]}), append(s.at, it.packer().keys[k])
	}
	if len(n.sets) == 1 {
		err = it.read(s.add)
	} else {
		err = it.readKept(s.add)
	}
	if err == nil {
		it.in, err = s.finish()
	}
	return err
}

// read passes the packed rows of the input to add.
func (it *sortedGroups) read(add func([]Value) error) error {
	r := it.f.run
	in, err := it.node.input.open(r, it.f.outer)
	if err != nil {
		return err
	}
	it.keys = make([]Value, len(it.node.keys))
	for err == nil && in.Next(r.Ctx) {
		it.f.row = in.Row()
		if err = atEntry(evalAll(it.node.keys, &it.f, it.keys), in, it.f.row); err == nil {
			err = cmp.Or(r.Tick(), add(it.packer().pack(it.f.row, it.keys)))
		}
	}
	return cmp.Or(err, in.Err(), in.Close())
}

// readKept is like read, but passes the same rows each time.
func (it *sortedGroups) readKept(add func([]Value) error) (err error) {
	r := it.f.run
	if it.all == nil {
		it.all = r.buffer("grouping sets", it.node, it.node.spilled)
		err = it.read(it.all.add)
	}
	rows := it.all.rows()
	for err == nil && rows.Next(r.Ctx) {
		err = cmp.Or(r.Tick(), add(rows.Row()))
	}
	return cmp.Or(err, rows.Err())
}

// group makes the row of the next group.
func (it *sortedGroups) group(ctx context.Context) bool {
	if it.more {
		it.last = it.unpack(it.last)
	}
	g, b := it.newGroup(it.next-1, it.f.row, it.keys), it.f.run.NewGrowingBudget("aggregate").At(it.node)
	for ; it.more; it.more = it.in.Next(ctx) {
		if it.key = it.unpack(it.key); string(it.key) != string(it.last) {
			break
		}
		for i := range g.aggs {
			if err := cmp.Or(it.f.run.Tick(), g.aggs[i].add(&it.f, &b)); err != nil {
				return it.fail(err)
			}
		}
	}
	if it.err = it.in.Err(); it.err == nil {
		it.row, it.err = it.finish(g, &it.f)
	}
	return it.err == nil
}

// unpack puts the current row into the frame, and returns its hash key in buf.
func (it *sortedGroups) unpack(buf []byte) []byte {
	it.f.row = it.packer().unpack(it.in.Row(), it.keys)
	return it.node.appendKey(buf[:0], it.set, it.keys)
}

func (it *sortedGroups) Close() error {
	if it.all != nil {
		it.all.clear()
	}
	if it.in == nil {
		return nil
	}
	return it.in.Close()
}
