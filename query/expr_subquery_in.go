package query

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// hashedRows are the rows of an uncorrelated IN subquery.
type hashedRows struct {
	keys  map[string]struct{}
	empty bool
	// The field null says that some row contains a null, and so has no hash key. Such a row can still be ruled out by
	// its other columns, so these rows are kept in the list nulls, and compared one by one. The list all keeps every
	// row, for a left operand that contains a null.
	null       bool
	nulls, all [][]Value
	buf        []byte
	listed     [][]Value // see subqueryValues
	kept       memory.Budget
	fresh      *refresher // nil if the subquery runs once
}

// probe looks x up among the rows of the subquery.
func (x *quantifiedQuery) probe(f *frame) (Value, error) {
	h, err := x.hashed(f)
	if err != nil {
		return Value{}, err
	}
	if h.empty {
		return datum.Bool(false), nil
	}
	key, ok, err := keyOver(x.keys, false, f, h.buf[:0])
	if err != nil {
		return Value{}, err
	}
	h.buf = key
	_, found := h.keys[string(key)]
	switch {
	case ok && found:
		return datum.Bool(true), nil
	case len(x.keys) > 1 && ok:
		return x.searchRows(f, h.nulls)
	case len(x.keys) > 1:
		return x.searchRows(f, h.all)
	case !ok || h.null:
		return Value{}, nil
	}
	return datum.Bool(false), nil
}

// firstHashed returns the subquery's hash table, and fills it at the first call. If the rows have to keep up with a
// tail, the table starts empty, and the method hashed fills it.
func (x *quantifiedQuery) firstHashed(f *frame) (*hashedRows, error) {
	return share(f.run, x.q, func() (*hashedRows, error) {
		if fresh := f.run.refresher(x.q.plan); fresh != nil && !x.q.volatile {
			return &hashedRows{fresh: fresh}, nil
		}
		h := &hashedRows{}
		return h, x.hash(h, x.q.plan, true, f)
	})
}

// hashed returns the hashed rows of the subquery. In a statement with a tail, each call first adds the subquery's new
// rows.
func (x *quantifiedQuery) hashed(f *frame) (*hashedRows, error) {
	h, err := x.firstHashed(f)
	if err != nil || h.fresh == nil {
		return h, err
	}
	plan, replaces, err := h.fresh.next()
	if plan != nil {
		err = x.hash(h, plan, replaces, f)
	}
	// After an error, the table is incomplete. This caller may be a hint, which ignores errors, so store the error in
	// place of the table. The function share then returns it to later callers.
	if err != nil {
		f.run.keep(x.q, err)
	}
	return h, err
}

// hash adds the rows of a plan to h. If replaces is true, it empties h first.
func (x *quantifiedQuery) hash(h *hashedRows, plan planNode, replaces bool, f *frame) error {
	if replaces {
		*h = hashedRows{keys: map[string]struct{}{}, empty: true, kept: f.run.NewGrowingBudget("subquery").At(x), fresh: h.fresh}
	}
	defer clearSlots(x.slots...)
	return eachRow(plan, f.run, f, func(row []Value) (bool, error) {
		for i, s := range x.slots {
			s.value = row[i]
		}
		key, ok, err := keyOver(x.keys, true, f, h.buf[:0])
		if err != nil {
			return false, err
		}
		h.buf, h.empty = key, false
		if ok {
			h.keys[string(key)] = struct{}{}
		} else {
			h.null = true
		}
		if len(x.keys) > 1 {
			h.all = append(h.all, datum.CloneRow(row))
			if !ok {
				h.nulls = append(h.nulls, h.all[len(h.all)-1])
			}
		}
		if err := h.list(x.keys, f); err != nil {
			return false, err
		}
		return true, h.kept.AddRow(row)
	})
}
