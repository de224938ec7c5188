package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// A join, an IN subquery and a hashed lookup keep the rows of a plan in memory. In a statement with a tail, those rows
// become stale: a new order may name a customer who did not exist when the statement began. So whenever a tail has
// read a new page, these steps count the entries of the plan's streams again, and update their rows if a count has
// changed.

// streamWatch detects that one of several streams has gained or lost entries. A nil streamWatch never reports a
// change.
type streamWatch struct {
	run     *run
	streams []relation.Relation
	counts  []relation.RangeCount // the count of each stream at the last check; nil before the first
	page    uint64                // Snapshot.TailPages at the last check
	pinned  bool                  // run.atSnapshot at the last check
}

// watch returns a watch on the streams that a plan reads. It returns nil if the plan reads no stream, or the statement
// has no tail.
func (r *run) watch(p planNode) *streamWatch {
	if !r.follows || r.snapshot == nil {
		return nil
	}
	if tables := readsOf(p).tables; tables != nil {
		return &streamWatch{run: r, streams: mapped(tables, func(n *scanNode) relation.Relation { return n.rel })}
	}
	return nil
}

// hasChanged reports whether a stream differs from what the previous call found. The first call returns true.
func (w *streamWatch) hasChanged() (bool, error) {
	if w == nil || (w.counts != nil && w.page == w.run.snapshot.TailPages() && w.pinned == w.run.atSnapshot) {
		return false, nil
	}
	counts := make([]relation.RangeCount, len(w.streams))
	for i, stream := range w.streams {
		stats, ok := implements[relation.RangeStats](w.run.view(stream))
		if !ok {
			continue
		}
		var err error
		if counts[i], err = stats.CountRange(w.run.Ctx, relation.FullSpan()); err != nil {
			return false, err
		}
	}
	changed := !slices.Equal(counts, w.counts)
	w.counts, w.page, w.pinned = counts, w.run.snapshot.TailPages(), w.run.atSnapshot
	return changed, nil
}

// refresher keeps a step's in-memory copy of a plan's rows up to date. It supplies a plan for the rows that are
// missing.
type refresher struct {
	watch *streamWatch
	plan  planNode
	// scan is set if each row of the plan comes from one entry of one stream, so that new entries only add rows.
	scan *wrappedScan
	// spent is the cost of the lookups that were made before the first call of the method next. The unit is the time
	// to scan one entry.
	spent int64
}

// lookupCost is about how many entries a scan reads in the time of one look-up.
const lookupCost = 100

// affordsLookup reports whether another lookup is still cheaper than reading all rows of the plan. It returns false
// unless the plan reads exactly one stream, and has not been read in full yet.
func (f *refresher) affordsLookup() (bool, error) {
	w := f.watch
	if w.counts != nil || len(w.streams) != 1 {
		return false, nil
	}
	stats, ok := implements[relation.RangeStats](w.run.view(w.streams[0]))
	if !ok {
		return false, nil
	}
	all, err := stats.CountRange(w.run.Ctx, relation.FullSpan())
	return err == nil && f.spent+lookupCost < all.Count, err
}

// refresher returns a refresher for p, or nil if the rows of p cannot become stale.
func (r *run) refresher(p planNode) *refresher {
	w := r.watch(p)
	if w == nil {
		return nil
	}
	if scan, isScan := maybeWrappedScan(p); isScan && len(w.streams) == 1 {
		return &refresher{watch: w, plan: p, scan: &scan}
	}
	return &refresher{watch: w, plan: p}
}

// next returns a plan for the missing rows, or nil if the kept rows are up to date. If the result replaces is true,
// the plan returns all rows, and the step must first drop the rows that it has kept. That is always the case on the
// first call.
func (f *refresher) next() (_ planNode, replaces bool, err error) {
	before := f.watch.counts
	if changed, err := f.watch.hasChanged(); !changed {
		return nil, false, err
	}
	if f.scan == nil || f.hasOwnRows() {
		return f.plan, true, nil
	}
	scan, now := f.scan.clone(), f.watch.counts[0]
	scan.boundEntries("<=", now.Max)
	adds := before != nil && before[0].Min == now.Min && before[0].Max < now.Max
	if adds {
		scan.boundEntries(">", before[0].Max)
	}
	return f.scan.around(*scan), !adds, nil
}

// hasOwnRows reports whether the transaction may have added rows to the stream. Those rows may have no entry_id yet, so
// a scan of a range of ids would leave them out.
func (f *refresher) hasOwnRows() bool {
	r := f.watch.run
	pending, ok := implements[relation.Pending](r.view(f.scan.rel))
	if !ok {
		return false
	}
	own, err := pending.CountPending(r.Ctx, relation.ScanSpec{Entries: relation.FullSpan(), AppendedAt: relation.FullSpan()})
	return own.Count > 0 || err != nil
}

// boundEntries adds a bound of entry_id. Unlike a bound that the statement has written, it may name trimmed entries.
func (n *scanNode) boundEntries(op string, id int64) {
	index := n.rel.Desc().EntryID
	c := comparison{column: index, operand: &column{index: index, t: datum.Int8OID, typmod: -1}, op: op,
		value: newConstant(datum.Int(id), datum.Int8OID), t: datum.Int8OID}
	n.bounds = append(n.bounds, bound{comparison: c, origin: implicit})
}
