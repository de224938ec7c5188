package segment

import (
	"context"
	"errors"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
)

// anyValue is a summary that rules nothing out.
var anyValue = summary{values: intervals{list: [MaxGaps + 2]interval{{high: MaxRank}}, count: 1}, null: true}

// Cut writes a new segment that is a suffix of the segment whole. The suffix begins at the entry first, which must lie
// within whole. The new file has no hash and no value of an earlier entry. Cut reads no entries, since they may be
// archived or abandoned.
func Cut(ctx context.Context, dir Dir, whole Segment, first replication.EntryID) (rest Segment, err error) {
	r, err := Open(dir, whole)
	if err != nil {
		return rest, err
	}
	defer func() { err = errors.Join(r.Close(), err) }()
	rest = whole
	rest.After, rest.Records, rest.Failures = replication.Position{ID: first - 1}, 0, Failures{}
	if whole.Index != Key { // count before writing: the file's name contains the counts, and seeds the checksums
		err := r.recordsFrom(ctx, first, func(record uint64) {
			rest.Records++
			if offset := record % MaxEntries; whole.Failures.Count > 0 && Hash(record-offset) == FailedHash {
				rest.Failures = rest.Failures.plus(failureOf(first + replication.EntryID(offset)))
			}
		})
		if err != nil {
			return rest, err
		}
	}
	rest.Ranked = 0
	for ranks := newSortedInput(r, first, whole.Width+offsetBytes); ranks.advance(); {
		rest.Ranked++
	}
	// The file is synced however small it is. If it were torn, all later segments would be built again too.
	return rest, writeFile(dir, rest, true, func(w *writer) error {
		w.summaries = r.appendSummaries(nil)[whole.summaries()-rest.summaries():]
		// Reset a summary that was cut, because its bounds may be values of earlier entries.
		if len(w.summaries) > 0 && int(first)%whole.Summarized != 0 {
			w.summaries[0] = anyValue
		}
		if err := w.sorted.merge(ctx, []*Reader{r}, first); err != nil {
			return err
		}
		return r.recordsFrom(ctx, first, w.add)
	})
}

// recordsFrom yields, in order, the records of all entries whose id is at least first. Their offsets are relative to
// first.
func (r *Reader) recordsFrom(ctx context.Context, first replication.EntryID, yield func(record uint64)) error {
	shift := uint64(first - r.segment.First())
	for i := range r.segment.records() {
		if record := r.record(i); record%MaxEntries >= shift {
			yield(record - shift)
		}
		if i%blockRecords == 0 {
			turn.Step(ctx)
		}
	}
	return r.err
}
