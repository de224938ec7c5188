package main

// indexMutants make an index hide an entry.
func indexMutants() []mutant {
	const rests = "an index hides no entry"
	filters := test{"keys", "^TestFilters$"}
	return []mutant{
		{name: "index: a part outlives its column", dir: "catalog/state", file: "index.go", rests: rests,
			test: test{"catalog/state", "^TestFoldIndexParts$"}, old: "!parts.Fit(d.Schema)", new: "!parts[:1].Fit(d.Schema)"},
		{name: "index: a partial index stands in for that of a key", dir: "pgfront/index", file: "derived.go", rests: "progress",
			test: test{"pgfront", "^TestKeysServeReads$"}, old: "have.Where == nil && ", new: ""},
		{name: "index: a failed entry is no candidate", dir: "keys", file: "filter.go", rests: rests,
			test: filters, old: "seg.Failures.Count > 0", new: "seg.Failures.Count < 0"},
		{name: "index: entries that are not indexed yet are no candidates", dir: "keys", file: "filter.go", rests: rests,
			test: filters, old: "append(found, before, after)", new: "append(found, before)"},
		{name: "index: a list of candidates that was cut short counts as complete", dir: "keys", file: "filter.go", rests: rests,
			test: filters, old: "if listed.part != among {", new: "if false {"},
		{name: "index: a list of a range that was cut short counts as complete", dir: "keys", file: "filter_sorted.go", rests: rests,
			test: test{"keys", "^TestSortedRanges$"}, old: "if listed.part != among {", new: "if false {"},
		{name: "index: a sorted list is ordered by its first words only", dir: "keys/segment", file: "sorted_draft.go", rests: rests,
			test: test{"keys/segment", "^TestSortedList$"}, old: "8*(n+1) >= l.width", new: "n >= 0"},
		{name: "index: a sort trusts a guess that has left too few rows", dir: "query", file: "sort_horizon.go", rests: rests,
			test: test{"pgfront", "^TestScatteredValues$"}, old: " || h.guesses != nil", new: ""},
		{name: "index: a rank that was cut stands for one value", dir: "pgfront/index", file: "rank.go", rests: rests,
			test: test{"pgfront/index", "^TestValues$"}, old: " && r.Bytes()[segment.RankBytes-1] == 0", new: ""},
		{name: "index: a merge loses half of a summary", dir: "keys/segment", file: "summary.go", rests: rests,
			test: test{"keys/segment", "^TestSummaries$"}, old: "list[len(list)-1].join(&s)", new: "list[len(list)-1] = s"},
		{name: "index: closing a gap loses the values above it", dir: "keys/segment", file: "intervals.go", rests: rests,
			test: test{"keys/segment", "^TestOutliers$"}, old: "s.list[at].high}", new: "s.list[at].low}"},
	}
}
