package keys

import (
	"slices"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// listedBatches is how many batches of a segment's records are read at most, to list the entries of a range.
const listedBatches = 64

// appendSorted is appendRanked for an index whose records are in the order of their values. Summaries do not help with
// values that are scattered along the log, such as random UUIDs. So if they leave far more entries than the range has
// records, it lists those records.
func (q *sifting) appendSorted(found []span, r *segment.Reader, wanted segment.Range, among span) []span {
	summarized := union(q.appendRanked(nil, r, wanted, among))
	count, entries := r.Between(wanted.Low.Hash(), wanted.High.Hash())
	if count*denseShare >= summarized.entries() || count > listedBatches*q.scan.index.cfg.Batch {
		return append(found, summarized...)
	}
	ids := make([]replication.EntryID, 0, count)
	for id := range entries {
		if among.has(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	if q.scan.order == descending {
		slices.Reverse(ids)
	}
	for _, id := range ids {
		found = append(found, span{id, id})
	}
	q.listed = true
	return found
}
