package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// A scan's bounds say which entries the statement asks for, and it is an error if those entries have been trimmed.
// Before the scan begins, other conditions and joins may narrow the scan, so that it reads fewer entries. Narrowing
// only saves time. It must neither cause nor hide an error about trimmed entries.

// worthSeeking is the least ratio of a stream's entries to the entries looked up at which lookups beat a scan.
const worthSeeking = 16

// fewSpans is the number of spans, or ranges of entry ids, that are looked up even in a short stream.
const fewSpans = 4

// mayNarrow reports whether the scan can still be narrowed. It cannot if it has begun, follows a stream, or reads an
// explicit list of entries.
func (it *scanRows) mayNarrow() bool {
	return it.in == nil && it.err == nil && !it.spec.Follow && len(it.spans) > 0 && !it.listed
}

// candidates returns about how many entries the scan would read, or 0 if the scan can no longer be narrowed.
func (it *scanRows) candidates() float64 {
	log, ok := implements[relation.Log](it.rel)
	if !ok || !it.mayNarrow() {
		return 0
	}
	if it.estimate == nil {
		it.estimate = new(log.Candidates(it.f.run.Ctx, it.spec, it.spans))
	}
	return min(float64(*it.estimate), it.unfixed.mostCandidates())
}

// entryCost returns the cost of reading one entry of a relation, which the caller passes as run.view returns it. An
// entry of less than 256 bytes costs 1.
func entryCost(view relation.Relation, r *run) int {
	const smallEntry = 256 // bytes
	if log, ok := implements[relation.Log](view); ok {
		return 1 + log.EntrySize(r.Ctx)/smallEntry
	}
	return 1
}

// locator returns a locator for the scan's rows, with the known values of a frame.
func (it *scanRows) locator(f *frame) locator { return locator{rel: it.rel, f: f, indexes: it.indexes} }

// narrow makes the scan leave out rows that are not in s.
func (it *scanRows) narrow(s selection) {
	it.spec.Lookups, it.estimate = append(it.spec.Lookups, s.lookups...), nil
	for _, key := range s.keys {
		have, t := it.spec.Keys, it.rel.Desc().Columns[key.Column].Type
		switch {
		case len(have) > 0 && have[0].Column == key.Column && it.guard != nil && isExact(t):
			also := datum.NewValueIndex(t, key.Values)
			have[0].Values = slices.DeleteFunc(slices.Clone(have[0].Values), func(v Value) bool { _, ok := also.Find(v); return !ok })
			have[0].Inferred = have[0].Inferred && key.Inferred
		case len(have) == 0 || have[0].Inferred && len(key.Values) <= len(have[0].Values):
			it.spec.Keys = []relation.IndexKey{key}
		}
	}
	if it.rel.Desc().EntryID < 0 || (s.spans[byEntry] == nil && s.spans[byTime] == nil) {
		return
	}
	spans := relation.Union(it.spans...)
	spans, it.err = it.entriesWithin(spans, s)
	it.readSpans(spans)
}

// narrowInferred is like the method narrow, for keys that the planner has derived from other conditions. It ignores a
// key with so many values that a scan is faster than looking them up.
func (it *scanRows) narrowInferred(s selection) {
	first, last := it.spans[0], it.spans[len(it.spans)-1]
	entries := max(first.To, last.To) - max(min(first.From, last.From), 0)
	// If the filter may raise an error for some rows, as a cast may, keep even a slow lookup. The lookup may skip the
	// row that would raise the error.
	if !it.mayReject {
		s.keys = slices.DeleteFunc(s.keys, func(key relation.IndexKey) bool { return entries < worthSeeking*int64(len(key.Values)) })
	}
	for i := range s.keys {
		s.keys[i].Inferred = true
	}
	it.narrow(s)
}

// readSpans sets the entries that the scan reads.
func (it *scanRows) readSpans(spans relation.Spans) {
	it.spans, it.many = spans, len(spans) >= manySpans && !it.spec.Follow
	it.batched = !it.many && !it.mayAct
	if it.spec.Descending {
		slices.Reverse(it.spans)
	}
}

// entriesWithin returns the entries that the scan has to read for the selection s. They are a subset of the entries
// that the statement asks for.
func (it *scanRows) entriesWithin(asked relation.Spans, s selection) (relation.Spans, error) {
	ctx, spec := it.f.run.Ctx, it.spec
	spec.Entries = asked.Hull()
	stats, counts := implements[relation.RangeStats](it.rel)
	log, isLog := implements[relation.Log](it.rel)
	if !counts || (isLog && !log.MaySkip(ctx, spec)) {
		return asked, nil
	}
	kept, err := stats.CountRange(ctx, spec.Entries)
	// The statement may ask for trimmed entries. Do not narrow the scan then, so that it raises its error about them.
	if spec.Entries.From > 0 && (err != nil || spec.Entries.From < kept.Min) {
		return asked, nil
	}
	if err != nil || kept.Count == 0 {
		return asked, err
	}
	spans := s.along(byEntry)
	if times := s.spans[byTime]; times != nil && isLog {
		if len(times) >= manySpans { // each time range takes two searches
			times = relation.Spans{times.Hull()}
		}
		during, err := log.EntriesDuring(ctx, spec.Entries, times)
		if err != nil {
			return asked, err
		}
		spans = spans.Intersect(during)
	}
	if spans = fromKept(spans, kept); len(spans) > 0 && spans[0].From == kept.Min {
		spans[0].From = spec.Entries.From // the first kept entry is the next to be trimmed
	}
	spans = asked.Intersect(spans)
	if len(spans) > fewSpans && kept.Count < worthSeeking*int64(len(spans)) {
		return asked, nil
	}
	return spans, nil
}

// fromKept removes the trimmed entries from spans. The parameter kept describes the entries that the stream still has.
func fromKept(spans relation.Spans, kept relation.RangeCount) relation.Spans {
	if kept.Count == 0 {
		return spans
	}
	spans = slices.DeleteFunc(spans, func(s relation.Span) bool { return s.To < kept.Min })
	if len(spans) > 0 && spans[0].From < kept.Min {
		// Leave the start open, since more may be trimmed before the scan begins.
		spans[0].From = relation.FullSpan().From
	}
	return spans
}
