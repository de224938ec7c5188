package query

import (
	"context"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// A correlated subquery that looks up one key spends most of its time on beginning the look-up. So a filter whose
// subqueries keep doing that reads some of its rows ahead, and each subquery looks up the keys of all those rows at once.

const (
	// minBatch is the number of single look-ups after which batches begin. They double in size up to maxBatch.
	minBatch, maxBatch = 64, 1024
	// batchGain is about how many keys of a batch take as long as a single look-up.
	batchGain = 4
	// maxEntriesPerKey ends batches of keys with long or large histories, of which EXISTS may need only the first entry.
	maxEntriesPerKey = 16
)

// aheadRows are the input of such a filter.
type aheadRows struct {
	Rows
	rows    [][]Value // the current one, and those after it; empty unless there is a batch
	seen    int
	wanted  bool // a scan has asked for the next batch
	ended   bool // Rows has
	batches map[*scanNode]*keyBatch
}

// keyBatch is the state of one scan within the filter's subqueries.
type keyBatch struct {
	lookup *lookupNode // nil if the scan takes no batches
	opened int
	table  *memoryTable
	until  int // table has the keys of the rows before this one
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
	if len(it.rows) > 0 { // the reader may never get to the error
		return nil
	}
	return it.Rows.Err()
}

// maybeOpen returns the rows of a scan for the current row, which is that of outer, if they are in a batch.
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

// asLookup returns nil unless the scan looks up a key of the enclosing row, and nobody can tell if it reads other keys too.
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

// read fills the table for some enclosing rows. It leaves errors to the single look-ups.
func (b *keyBatch) read(n *scanNode, outer frame, rows [][]Value) (ok bool) {
	all, t, keys := n.withoutFilter(), n.keyTerm().term, make([]Value, len(rows))
	var err error
	for i := range keys {
		outer.row = rows[i]
		keys[i], _ = t.value.eval(&frame{outer: &outer, run: outer.run}) // maybeFind has the same error
	}
	t.isList, t.value = true, newConstant(datum.ArrayValue(datum.NewArray(t.t, keys)), datum.ArrayType(t.t))
	all.terms = []scanTerm{{term: t}}
	most := maxEntriesPerKey * max(len(keys), minBatch) / entryCost(outer.run.view(n.rel), outer.run)
	b.lookup.all = &limitNode{input: all, limit: newConstant(datum.Int(int64(most)), datum.Int8OID)}
	b.table, err = b.lookup.readIntoMemory(outer.run, nil, n, 0)
	return err == nil && len(b.table.encoded) < most
}
