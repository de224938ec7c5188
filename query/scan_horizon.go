package query

import (
	"cmp"
	"errors"
	"math"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// scanOrder describes to a scan the ORDER BY … LIMIT above it.
type scanOrder struct {
	site *horizonSite
	key  sortKey // over the scan's rows
	path orderPath
}

// scanHorizon is a sort's horizon as one scan sees it.
type scanHorizon struct {
	scanOrder
	of    *horizon
	node  *scanNode
	fixed atomic.Pointer[keyRange] // nil until the scan has fixed its horizon
	// isSought says that a join could narrow the scan instead, so the search for its first rows must be short.
	isSought bool
}

// keyRange is the first and the last key that a sort needs. Nil is no limit.
type keyRange struct{ first, last *Value }

const (
	// worthFixing is the least ratio of a scan's candidates to the rows within a fixed horizon at which fixing the
	// horizon pays.
	worthFixing = 4
	// longOffset is the OFFSET from which it pays to read the keys first.
	longOffset = 64
)

// errNoHorizon makes the sort read its input again, without a fixed horizon. It never reaches a client.
var errNoHorizon = errors.New("the scan does not find its first rows quickly")

// heedSort makes a newly opened scan use the horizon of its sort, if there is one.
func (n *scanNode) heedSort(it *scanRows) {
	if n.sorted != nil {
		if h, ok := it.f.run.shared[n.sorted.site].(*horizon); ok {
			it.heed(&scanHorizon{scanOrder: *n.sorted, of: h, node: n})
		}
	}
}

// heed makes the scan leave out rows beyond a horizon. An indexed value usually rises along the log, so the scan begins at
// the end that should have the first rows. If the value does not rise, the scan merely skips less.
func (it *scanRows) heed(h *scanHorizon) {
	if upTo := it.finderOf(h.key); upTo != nil && h.node.order == nil && it.mayNarrow() {
		it.ordering = it.indexes.on(h.key.e, false)
		it.spec.Cutoff = func() (all relation.Lookup) {
			if last := h.of.last.Load(); last != nil && !h.path.combinesRows {
				found := upTo(*last)
				if len(h.of.sort.by) == 1 {
					return withoutTies(found, *last)
				}
				return found
			}
			return all
		}
		if !h.path.combinesRows {
			it.setDirection(h.key.desc != h.of.isTurned())
			h.of.mayTurn = h.site != nil && h.site.mayFix
		}
		if it.spec.Descending && h.of.sort != nil && !h.path.changesRows { // the latest rows are mostly the last entries
			it.spec.CutoffAfter = h.of.sort.most
		}
		if (h.readsAhead() || h.skipsOffset()) && !slices.ContainsFunc(it.conds, isSample) {
			it.unfixed = h
		} else if !h.of.isTurned() {
			it.guessHorizon(h)
		}
	}
	c, isColumn := h.key.e.(*column)
	if !isColumn || !slices.Contains(comparedByWorkers, c.t) || c.index <= it.rel.Desc().AppendedAt {
		return
	}
	// An error must not depend on when a worker sees the horizon move.
	mayFail := func(p relation.Prefilter) bool { return p.Kind == relation.PrefilterByte }
	moves := !h.path.mayFail && len(it.spec.Prefilters) >= len(it.conds) && !slices.ContainsFunc(it.spec.Prefilters, mayFail)
	if moves || it.unfixed != nil {
		test := func(v Value) bool { return h.admits(v, moves) }
		it.spec.Prefilters = append(it.spec.Prefilters, relation.Prefilter{Column: c.index, Kind: relation.PrefilterTest, Test: test})
	}
}

// setDirection sets the direction of a scan that has not begun.
func (it *scanRows) setDirection(descending bool) {
	if it.spec.Descending != descending {
		it.spec.Descending = descending
		slices.Reverse(it.spans)
	}
}

func (h *scanHorizon) readsAhead() bool  { return h.path.readsAhead && h.of.rows > 0 }
func (h *scanHorizon) skipsOffset() bool { return !h.path.changesRows && h.of.offset >= longOffset }

func isSample(e expr) bool { _, is := e.(*inSample); return is }

// comparedByWorkers lists the types whose values several goroutines may compare at once. jsonb is not among them,
// since a comparison builds its tree.
var comparedByWorkers = []OID{datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.NumericOID, datum.Float4OID, datum.Float8OID,
	datum.TextOID, datum.VarcharOID, datum.UUIDOID, datum.DateOID, datum.TimestampOID, datum.TimestamptzOID, datum.IntervalOID}

// admits reports whether a sort key is within the horizon. It is used as a prefilter, so that the scan need not decode
// the other columns of a row beyond the horizon.
func (h *scanHorizon) admits(v Value, moves bool) bool {
	if last := h.of.last.Load(); moves && last != nil && h.key.compare(v, *last) > 0 {
		return false
	}
	r := h.fixed.Load()
	return r == nil || (r.first == nil || h.key.compare(v, *r.first) >= 0) && (r.last == nil || h.key.compare(v, *r.last) <= 0)
}

// finderOf returns a function that makes a lookup for all rows up to a value, in the order of key. It returns nil if
// the scan has no such lookup.
func (it *scanRows) finderOf(key sortKey) func(Value) relation.Lookup {
	if x := it.indexes.on(key.e, false); x != nil {
		key.nullsFirst = it.nullsFirst(key)
		return func(last Value) relation.Lookup { return notAfter(x, key, last) }
	}
	c, isColumn := key.e.(*column)
	desc, kind := it.rel.Desc(), relation.LookupEntries
	if !isColumn || c.index != desc.EntryID && c.index != desc.AppendedAt || !takesLookups(it.rel) {
		return nil
	}
	if c.index == desc.AppendedAt {
		kind = relation.LookupTimes
	}
	return func(last Value) relation.Lookup {
		switch {
		case last.IsNull(): // in a row that is not committed
			return relation.Lookup{}
		case key.desc:
			return relation.Lookup{Kind: kind, Span: spanOf(">=", last.Int())}
		}
		return relation.Lookup{Kind: kind, Span: spanOf("<=", last.Int())}
	}
}

// nullsFirst reports whether the scan may have nulls that the key sorts before all other values.
func (it *scanRows) nullsFirst(key sortKey) bool {
	return key.nullsFirst && !it.indexes.holds(it.indexes.signature(notNull(key.e)))
}

// notAfter returns a lookup for all rows up to and including the given last value, in the order of the key.
func notAfter(x *relation.Index, key sortKey, last Value) relation.Lookup {
	values := relation.Lookup{Kind: relation.LookupRange, Index: x, High: last}
	if key.desc {
		values.Low, values.High = last, datum.Null
	}
	if last.IsNull() && key.nullsFirst {
		return relation.Lookup{Kind: relation.LookupNull, Index: x}
	}
	values.OrNull = last.IsNull() || key.nullsFirst
	return values
}

// withoutTies narrows a result of notAfter, by removing the rows whose value equals the given last value. A sort with
// a single key that already has all its rows would drop those rows anyway, and there may be any number of them.
func withoutTies(found relation.Lookup, last Value) relation.Lookup {
	if found.Kind == relation.LookupNull {
		return relation.Lookup{Kind: relation.LookupAny}
	}
	found.Exclusive, found.OrNull = true, found.OrNull && !last.IsNull()
	return found
}

// mostCandidates returns about how many entries the scan reads once it has fixed its horizon. h may be nil.
func (h *scanHorizon) mostCandidates() float64 {
	if h == nil {
		return math.Inf(1)
	}
	return float64(worthFixing * (h.of.rows + h.path.margin))
}

// fixHorizon is called when the scan begins. It reads the keys of the first rows, and narrows the scan to their range.
func (it *scanRows) fixHorizon() error {
	h := it.unfixed
	it.unfixed = nil
	if h == nil || !it.mayNarrow() || h.readsAhead() && it.candidates() <= h.mostCandidates() {
		return nil
	}
	keys := firstKeys{wanted: h.of.rows + h.path.margin, mark: h.of.rows}
	if h.skipsOffset() {
		keys = firstKeys{wanted: h.of.sort.most, mark: h.of.offset}
	}
	err := it.readFirstKeys(h, &keys)
	reach := &keys.last
	if h.path.margin > 0 {
		reach = &keys.beforeMark
	}
	lacksMargin := h.path.margin > 0 && keys.count == keys.wanted && keys.countBefore == 0
	if err != nil || lacksMargin { // the next reading of the input reports the same error, if it needs the failing row
		h.of.gaveUp = true
		return errNoHorizon
	}
	var needed keyRange
	var found selection
	switch {
	case keys.count == keys.wanted:
		needed.last = &keys.last
		found.lookups = append(found.lookups, it.finderOf(h.key)(keys.last))
		if h.readsAhead() && (h.of.reach == nil || h.key.compare(*reach, *h.of.reach) < 0) {
			h.of.reach = reach
		}
	case keys.count <= maxAlternatives: // these are all the rows that pass the filter
		found.lookups = append(found.lookups, selectionOf(byEntry, keys.entries...).asLookup())
	}
	if h.skipsOffset() && keys.countBefore > 0 {
		needed.first = &keys.atMark
		reversed := sortKey{e: h.key.e, desc: !h.key.desc, nullsFirst: !h.key.nullsFirst}
		found.lookups = append(found.lookups, it.finderOf(reversed)(keys.atMark))
		h.of.skipped = keys.countBefore
		h.of.sort.startAt(needed.first, keys.countBefore)
	}
	h.fixed.Store(&needed)
	it.narrow(found)
	return nil
}

// firstKeys describes the first rows of a scan in the order of a key.
type firstKeys struct {
	wanted, count int
	last          Value
	entries       []relation.Span // the ids of those rows, up to maxAlternatives

	mark        int   // the position at which the offset ends, or the margin begins
	atMark      Value // the key at mark
	beforeMark  Value // the last key that sorts before atMark
	countBefore int   // the number of rows up to beforeMark
}

// readFirstKeys finds the first keys by sorting a copy of the scan. Like sortNode.open, it repeats the sort if its
// horizon was too narrow.
func (it *scanRows) readFirstKeys(h *scanHorizon, keys *firstKeys) error {
	key := h.key
	key.e = &column{index: 0, t: h.key.e.typ(), typmod: -1}
	own := (&horizonSite{mayFix: true}).firstHorizon(key, keys.wanted, 0)
	for {
		rows, err := it.sortKeys(h, own)
		if err != nil {
			return err
		}
		own = own.wider(nil)
		if own == nil {
			return cmp.Or(keys.read(rows, h, it.f.run), rows.Close())
		}
		_ = rows.Close() // the rows are discarded, so an error does not matter
	}
}

// sortKeys returns the keys and the ids of the first rows. The parameter own is the horizon for this search. sortKeys
// reads a copy of the scan, which has only the columns that the filter and the key need.
func (it *scanRows) sortKeys(h *scanHorizon, own *horizon) (Rows, error) {
	probe := *it
	probe.spans, probe.spec.Prefilters = slices.Clone(it.spans), slices.Clip(it.spec.Prefilters)
	probe.spec.Lookups = slices.Clip(it.spec.Lookups)
	probe.spec.Columns = h.node.reading(columnSet{}.with(h.key.e))
	probe.heed(&scanHorizon{scanOrder: scanOrder{key: h.key, path: orderPath{mayFail: h.skipsOffset()}}, of: own, node: h.node})
	// If a join could narrow the scan instead, give up after a few parts. Each part of a scan has twice as many entries
	// as the part before it, so the limit grows with the logarithm of the needed rows.
	parts, cutoff := max(bits.Len(uint(own.needed)), 5)+1, probe.spec.Cutoff
	if h.isSought {
		probe.spec.Cutoff = func() relation.Lookup {
			parts--
			if parts < 0 {
				return relation.Lookup{Kind: relation.LookupAny}
			}
			return cutoff()
		}
	}
	exprs := []expr{h.key.e, &column{index: it.rel.Desc().EntryID, t: datum.Int8OID, typmod: -1}}
	sort := &sortNode{keys: []sortKey{own.key}}
	f := frame{outer: it.f.outer, run: it.f.run}
	own.sort = sort.sorter(f.run, h.node, own.needed)
	rows, err := sort.sorted(newProjectRows(&probe, exprs, f), &f, own)
	if err == nil && parts < 0 {
		_ = rows.Close() // the rows are discarded, so an error does not matter
		return nil, errNoHorizon
	}
	return rows, err
}

func (keys *firstKeys) read(rows Rows, h *scanHorizon, r *run) error {
	for ; keys.count < keys.wanted && rows.Next(r.Ctx); keys.count++ {
		key, id := rows.Row()[0], rows.Row()[1]
		if keys.count == 0 || h.key.compare(key, keys.last) != 0 {
			key = key.Clone()
			if keys.count <= keys.mark {
				keys.beforeMark, keys.atMark, keys.countBefore = keys.last, key, keys.count
			}
			keys.last = key
		}
		if keys.count < maxAlternatives && !id.IsNull() {
			keys.entries = append(keys.entries, relation.Span{From: id.Int(), To: id.Int()})
		}
	}
	return rows.Err()
}
