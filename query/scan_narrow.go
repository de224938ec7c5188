package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// A scan's bounds say which entries the statement asks for, and it is an error if those were trimmed. Before the scan
// begins, other conditions and joins may narrow it further. That only saves time: it neither adds nor hides such an error.

// worthSeeking is how many entries a stream has to have for each that is looked up.
const worthSeeking = 16

// fewSpans are looked up even in a short stream.
const fewSpans = 4

// mayNarrow reports whether the scan has not begun, and is not a mere list of entries.
func (it *scanRows) mayNarrow() bool {
	return it.in == nil && it.err == nil && !it.spec.Follow && len(it.spans) > 0 && !it.listed
}

// candidates returns about how many entries the scan would read, or 0 if that can no longer be changed.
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

// entryCost returns how many small entries are read in the time that one of a view's takes.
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

// narrowInferred is narrow for keys that the statement has not named for this scan.
func (it *scanRows) narrowInferred(s selection) {
	first, last := it.spans[0], it.spans[len(it.spans)-1]
	entries := max(first.To, last.To) - max(min(first.From, last.From), 0)
	if !it.mayReject { // else even a slow look-up may spare a row that fails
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

// entriesWithin returns those of the asked entries that the scan has to read for s.
func (it *scanRows) entriesWithin(asked relation.Spans, s selection) (relation.Spans, error) {
	ctx, spec := it.f.run.Ctx, it.spec
	spec.Entries = asked.Hull()
	stats, counts := implements[relation.RangeStats](it.rel)
	log, isLog := implements[relation.Log](it.rel)
	if !counts || (isLog && !log.MaySkip(ctx, spec)) {
		return asked, nil
	}
	kept, err := stats.CountRange(ctx, spec.Entries)
	if spec.Entries.From > 0 && (err != nil || spec.Entries.From < kept.Min) { // the scan fails if it needs those entries
		return asked, nil
	}
	if err != nil || kept.Count == 0 {
		return asked, err
	}
	spans := s.along(byEntry)
	if times := s.spans[byTime]; times != nil && isLog {
		if len(times) >= manySpans { // each takes two searches
			times = relation.Spans{times.Hull()}
		}
		during, err := log.EntriesDuring(ctx, spec.Entries, times)
		if err != nil {
			return asked, err
		}
		spans = spans.Intersect(during)
	}
	if spans = fromKept(spans, kept); len(spans) > 0 && spans[0].From == kept.Min {
		spans[0].From = spec.Entries.From // that entry is the next to be trimmed
	}
	spans = asked.Intersect(spans)
	if len(spans) > fewSpans && kept.Count < worthSeeking*int64(len(spans)) {
		return asked, nil
	}
	return spans, nil
}

// fromKept leaves trimmed entries out of spans.
func fromKept(spans relation.Spans, kept relation.RangeCount) relation.Spans {
	if kept.Count == 0 {
		return spans
	}
	spans = slices.DeleteFunc(spans, func(s relation.Span) bool { return s.To < kept.Min })
	if len(spans) > 0 && spans[0].From < kept.Min {
		spans[0].From = relation.FullSpan().From // more may be trimmed before it is read
	}
	return spans
}
