package keys

import (
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

const (
	// recordsPerEntry is how many records of a sorted list are read in the time that it takes to scan one small entry.
	recordsPerEntry = 16
	// fewRecords is a number of records that are read faster than the summaries are searched.
	fewRecords = 64
)

// appendSorted is appendRanked for a segment with a sorted list.
//
// The list names exactly the entries of the range, but in the order of their values, and a look-up needs them in the
// order of the log. So each part of the look-up has to read all records of the range again. Each listed entry then has
// to be fetched by itself, which costs more than scanning it.
//
// The summaries cost almost nothing to read, but they leave whole runs to scan. Those runs are few if the values rise
// or fall along the log, and cover the whole segment if the values are scattered.
//
// appendSorted estimates both costs, and takes the cheaper way.
func (q *sifting) appendSorted(found []span, r *segment.Reader, wanted segment.Range, among span) []span {
	if wanted.Null {
		found = q.appendHashed(found, r, []segment.Hash{segment.NullHash}, among)
		wanted.Null = false
	}
	begin, end := r.Locate(&wanted)
	count := end - begin
	cost := count * (denseShare + count/q.enough/recordsPerEntry) // in scanned entries
	switch {
	case count <= fewRecords && !listsAny(r, begin, end, among):
		return found
	case count > fewSearches && !summariesLeave(r, wanted, among, cost):
		return q.appendRanked(found, r, wanted, among)
	}
	listed := search{order: q.scan.order, most: q.enough, part: among}
	for ; begin < end; begin += listed.most {
		listed.ids = r.AppendSorted(listed.ids, begin, min(begin+listed.most, end), listed.part.low, listed.part.high)
		if len(listed.ids) > 2*listed.most {
			listed.cut()
		}
	}
	listed.cut()
	if listed.part != among {
		q.endPart(listed.part)
	}
	return appendSingles(found, listed.ids)
}

// listsAny reports whether one of the records begin..end-1 belongs to an entry in the span among. That is often not so
// for the greatest values of a rising index, since the window of the newest entries takes their entries out of among.
func listsAny(r *segment.Reader, begin, end int, among span) bool {
	for i := begin; i < end; i++ {
		if _, id := r.Sorted(i); among.has(id) {
			return true
		}
	}
	return false
}

// summariesLeave reports whether the summaries would leave more than the given number of entries to scan. It counts
// the entries of the runs whose summaries overlap the wanted range.
func summariesLeave(r *segment.Reader, wanted segment.Range, among span, entries int) bool {
	if among.len() <= entries {
		return false
	}
	r.Overlapping(wanted, among.low, among.high, false, func(from, to replication.EntryID) bool {
		entries -= span{from, to}.len()
		return entries >= 0
	})
	return entries < 0
}
