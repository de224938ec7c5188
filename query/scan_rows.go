package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/parallel"
	"github.com/walle-log/walle/query/relation"
)

// scanRows reads the spans of a relation one after the other. It starts the first scan at the first Next.
//
// Starting a scan takes as long as reading several KiB. So if there are many spans, those that lie close together are
// read in one scan, and the entries between them are discarded. The first spans are read separately to measure the
// size of an entry, which determines what counts as close.
type scanRows struct {
	scanFilter
	rel   relation.Relation
	spec  relation.ScanSpec
	spans []relation.Span // still to be read
	f     frame
	in    Rows
	parts *parallel.Scan // the same iterator as the field in, if the scan is parallel; otherwise nil
	err   error

	indexes  indexSet
	ordering *relation.Index // the index that spec.Cutoff uses
	unfixed  *scanHorizon    // a sort's horizon that the scan must determine when it begins (see fixHorizon), or nil
	guard    *link           // see join_guard.go; or nil
	estimate *int64          // caches candidates; nil until it is needed
	batched  bool            // see batch.go
	dense    bool            // the rows that pass the filter are consecutive: see skip.go
	sample   *sample         // the TABLESAMPLE whose gaps the scan skips, or nil

	listed bool // its bounds name single entries
	many   bool
	joined []relation.Span // the spans of the current scan, if it covers several
	rows   int64           // the rows read from separate spans, for measuring
	bytes  int64           // the size of those rows
}

const (
	// manySpans is the number of spans from which nearby spans are read in one scan.
	manySpans = 32
	// singleRows is how many rows are read from separate spans first, to measure their size.
	singleRows = 16
	// scanCost is how many bytes are read in the time that it takes to begin a scan.
	scanCost = 16 << 10
)

func (it *scanRows) Next(ctx context.Context) bool {
	if it.err == relation.ErrPaused {
		it.err = nil
	}
	for it.err == nil {
		switch {
		case it.in == nil && len(it.spans) == 0:
			return false
		case it.in == nil:
			it.begin(ctx)
		case it.nextRow(ctx):
			return true
		case it.err == nil:
			it.end(ctx)
		}
	}
	return false
}

// begin starts the scan of the next span, or of several spans together.
func (it *scanRows) begin(ctx context.Context) {
	if it.err = cmp.Or(it.fixHorizon(), it.beginSample()); it.err != nil {
		return
	}
	spec, n := it.spec, 1
	switch {
	case !it.many:
	case it.rows < singleRows:
		spec.Columns, spec.Prefilters = nil, nil // fetch whole rows, in order to measure their size
	default:
		n = it.closeTogether()
	}
	spec.Entries, it.joined = it.spans[0], nil
	if n > 1 {
		last := it.spans[n-1]
		spec.Entries = relation.Span{From: min(spec.Entries.From, last.From), To: max(spec.Entries.To, last.To)}
		spec.Columns, spec.Limit = slices.Clone(spec.Columns), 0
		spec.Columns[it.rel.Desc().EntryID] = true
		it.joined = it.spans[:n]
	}
	it.spans, it.spec.Continues = it.spans[n:], true
	if it.in, it.err = it.rel.Scan(ctx, spec); it.err != nil {
		it.in = nil
		it.separate(ctx)
		return
	}
	it.f.run.Catalog.CountScan(it.rel.Desc(), &spec, it.ordering)
	it.err = it.prepareLong()
}

// end is called when the present scan has no more rows.
func (it *scanRows) end(ctx context.Context) {
	if it.err = it.in.Err(); it.err == relation.ErrPaused {
		return
	}
	it.f.row = nil // an idle cursor would keep its page in memory
	it.err = cmp.Or(it.err, it.closeInput())
	it.separate(ctx)
}

// separate recovers from an error in a scan that covers several spans. The error may be about an entry between the
// spans, so it reads the remaining spans one by one.
func (it *scanRows) separate(ctx context.Context) {
	if it.err == nil || it.joined == nil || ctx.Err() != nil {
		return
	}
	it.spans = append(it.joined[:len(it.joined):len(it.joined)], it.spans...)
	it.err, it.joined, it.many = nil, nil, false
}

// closeTogether returns how many of the next spans are close enough to be read in one scan.
func (it *scanRows) closeTogether() int {
	const overhead = 64 // of an entry, in bytes
	most := scanCost * it.rows / (it.bytes + overhead*it.rows + 1)
	n := 1
	for ; n < len(it.spans); n++ {
		low, high := it.spans[n-1], it.spans[n]
		if it.spec.Descending {
			low, high = high, low
		}
		if low.From < 1 || high.From-low.To > most {
			break
		}
	}
	return n
}

// nextRow advances within the scan to a row that passes the filter.
func (it *scanRows) nextRow(ctx context.Context) bool {
	in, filter, f := it.in, it.filter, &it.f
	for in.Next(ctx) {
		err := f.run.Tick()
		f.row = in.Row()
		if err == nil && it.many && !it.wanted() {
			continue
		}
		if err == nil && it.parts.Filtered() {
			return true
		}
		var pass Value
		if filter != nil && err == nil {
			if pass, err = filter.eval(f); err != nil && it.failsPrefilter() {
				continue
			}
		}
		if err != nil {
			it.err = atEntry(err, it, f.row)
			return false
		}
		if filter == nil || pass.IsTrue() {
			return true
		}
		if it.sample != nil {
			it.skipGap()
		}
	}
	return false
}

// failsPrefilter reports whether the row fails a prefilter whose condition may be null for that row. A relation drops
// most such rows, but not the first row of a page, which therefore reaches the filter. There, AND continues after the
// null, so a later condition may raise an error. The caller ignores that error, because errors must not depend on where
// pages begin.
func (it *scanRows) failsPrefilter() bool {
	return slices.ContainsFunc(it.spec.Prefilters, func(p relation.Prefilter) bool {
		v := it.f.row[p.Column]
		return (v.IsNull() || p.Kind == relation.PrefilterExcerpt) && !p.Admits(v)
	})
}

// wanted reports whether the current row lies in a requested span, and not in a gap between two spans. It removes the
// row from its span. If the span is read separately, it also records the row's size.
func (it *scanRows) wanted() bool {
	if it.joined == nil {
		it.rows++
		it.bytes += datum.RowSize(it.f.row)
		return true
	}
	id := it.f.row[it.rel.Desc().EntryID].Int()
	for len(it.joined) > 0 {
		s := &it.joined[0]
		switch {
		case !it.spec.Descending && id > s.To, it.spec.Descending && id < s.From:
			it.joined = it.joined[1:]
			continue
		case id < s.From || id > s.To:
			return false
		case it.spec.Descending:
			s.To = id - 1
		default:
			s.From = id + 1
		}
		return true
	}
	return false
}

func (it *scanRows) Row() []Value { return it.f.row }
func (it *scanRows) Err() error   { return it.err }

func (it *scanRows) Close() error {
	if it.in == nil {
		return nil
	}
	it.spans = nil
	return it.closeInput()
}

func (it *scanRows) closeInput() error {
	in := it.in
	delete(it.f.run.shared, it.parts)
	it.in, it.parts = nil, nil
	return in.Close()
}
