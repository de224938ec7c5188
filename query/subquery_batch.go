package query

import (
	"context"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// A correlated subquery that looks up one key spends most of its time on starting the lookup. So if the subqueries of
// a filter keep doing that, the filter reads a batch of its rows ahead, and each subquery looks up the keys of the
// whole batch at once.

const (
	// minBatch is the number of single look-ups after which batches begin. The batches double in size up to maxBatch.
	minBatch, maxBatch = 64, 1024
	// batchGain is about how many keys a batch looks up in the time of a single lookup.
	batchGain = 4
	// maxEntriesPerKey stops the batching if keys have long or large histories. A batch reads all entries of each key,
	// whereas EXISTS may need only the first.
	maxEntriesPerKey = 16
)

// aheadRows is the input of a filter whose subqueries look up their keys in batches. It reads the rows of a batch
// ahead.
type aheadRows struct {
	Rows
	rows    [][]Value // the current row and the rest of its batch; empty without a batch
	seen    int
	wanted  bool // a scan has asked for the next batch
	ended   bool // the embedded Rows have ended
	batches map[*scanNode]*keyBatch
}

// keyBatch is the state of one scan within the filter's subqueries.
type keyBatch struct {
	lookup *lookupNode // nil if the scan cannot be batched
	opened int
	table  *memoryTable
	until  int // the table has the keys of all rows before this row number
}

func (it *aheadRows) Next(ctx context.Context) bool {
	it.seen++
	if it.rows = it.rows[min(len(it.rows), 1):]; len(it.rows) > 0 || it.ended {
		return len(it.rows) > 0
	}
	if !it.wanted {
		return it.Rows.Next(ctx)
	}
	it.wanted = false
	for size := int64(0); !it.ended && len(it.rows) < min(it.seen, maxBatch) && size < joinAhead; {
		if it.ended = !it.Rows.Next(ctx); !it.ended {
			it.rows, size = append(it.rows, datum.CloneRow(it.Rows.Row())), size+datum.RowSize(it.Rows.Row())
		}
	}
	return len(it.rows) > 0
}

func (it *aheadRows) Row() []Value {
	if len(it.rows) > 0 {
		return it.rows[0]
	}
	return it.Rows.Row()
}

func (it *aheadRows) Err() error {
	if len(it.rows) > 0 { // defer the error, since the reader may stop before it
		return nil
	}
	return it.Rows.Err()
}

// maybeOpen returns the rows of a scan for the current enclosing row, which is in the outer frame. ok is false if no
// batch has those rows.
func (it *aheadRows) maybeOpen(n *scanNode, outer *frame) (_ Rows, ok bool) {
	b := it.batches[n]
	if b == nil {
		b = &keyBatch{lookup: n.asLookup()}
		it.batches[n] = b
	}
	b.opened++
	if b.lookup == nil || b.opened < max(minBatch, it.seen/batchGain) {
		return nil, false
	}
	it.wanted = true
	if len(it.rows) == 0 {
		return nil, false
	}
	if it.seen >= b.until && !b.read(n, *outer, it.rows) {
		b.lookup, b.table = nil, nil
		return nil, false
	}
	b.until = it.seen + len(it.rows)
	return b.lookup.maybeFind(b.table, outer.run, outer)
}

// asLookup returns a lookupNode that can replace the scan. It returns nil unless the scan looks up a key of the
// enclosing row, and reading other keys too would have no visible effect.
func (n *scanNode) asLookup() *lookupNode {
	t := n.keyTerm()
	if t == nil || n.limit != nil || n.order != nil || n.readsOuter() || slices.ContainsFunc(n.filter, mayRejectRow) {
		return nil
	}
	if key, ok := outerKey(t.written); ok {
		rest := slices.DeleteFunc(slices.Clone(n.filter), func(e expr) bool { return e == t.written })
		return &lookupNode{keys: []joinKey{key}, rest: rest, layout: columnSet(n.used).layout(len(n.used))}
	}
	return nil
}

// read fills the table for a batch of enclosing rows. On an error it returns false, and leaves the error to the single
// lookups.
func (b *keyBatch) read(n *scanNode, outer frame, rows [][]Value) (ok bool) {
	all, t, keys := n.withoutFilter(), n.keyTerm().term, make([]Value, len(rows))
	var err error
	for i := range keys {
		outer.row = rows[i]
		// Ignore the error, since maybeFind meets it again.
		keys[i], _ = t.value.eval(&frame{outer: &outer, run: outer.run})
	}
	t.isList, t.value = true, newConstant(datum.ArrayValue(datum.NewArray(t.t, keys)), datum.ArrayType(t.t))
	all.terms = []scanTerm{{term: t}}
	most := maxEntriesPerKey * max(len(keys), minBatch) / entryCost(outer.run.view(n.rel), outer.run)
	b.lookup.all = &limitNode{input: all, limit: newConstant(datum.Int(int64(most)), datum.Int8OID)}
	b.table, err = b.lookup.readIntoMemory(outer.run, nil, n, 0)
	return err == nil && len(b.table.encoded) < most
}
