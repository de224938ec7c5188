package segment

import "github.com/walle-log/walle/replication"

// Value is what an index keeps of one entry. The zero value keeps nothing, as for an entry outside a partial index.
type Value struct {
	Hash    Hash
	Rank    Rank
	HasHash bool
	HasRank bool
	Null    bool
	Failed  bool // the value could not be computed, so the entry is a candidate of every search
}

// FailedHash is the hash under which failed entries are recorded. If a real value happens to have the same hash,
// searches only get additional candidates.
const FailedHash Hash = 0

// NullHash is the hash under which a segment with a sorted list records its nulls. A real value may happen to have the
// same hash.
const NullHash Hash = 1 << offsetBits

// Draft is a segment in memory, to which entries are added.
type Draft struct {
	Segment
	records   []Hash
	summaries []summary
	ranks     rankList
}

// NewDraft returns an empty draft with room for the given number of records. If s has a sorted list, the draft's Width
// grows with the ranks that are added.
func NewDraft(s Segment, records int) *Draft {
	s.Last = s.After
	d := &Draft{Segment: s, records: make([]Hash, 0, records)}
	if s.IsSorted() {
		d.ranks.items = make([]rankItem, 0, records)
	}
	return d
}

// Add adds the entry that follows d.Last. In the index of a stream's key, every entry must have a hash.
func (d *Draft) Add(entry replication.Position, v *Value) {
	offset := Hash(d.Len())
	d.Last = entry
	switch {
	case v.Failed:
		d.records = append(d.records, FailedHash|offset)
		d.Failures = d.Failures.plus(failureOf(entry.ID))
	case v.HasHash:
		d.records = append(d.records, v.Hash|offset)
	case v.Null && d.IsSorted():
		d.records = append(d.records, NullHash|offset)
	}
	if v.HasRank && d.IsSorted() {
		d.ranks.add(&v.Rank, int(offset))
		d.Ranked, d.Width = d.Ranked+1, max(d.Width, d.ranks.width)
	}
	if d.Index != Key {
		d.Records = len(d.records)
	}
	if d.Summarized == 0 {
		return
	}
	if offset == 0 || int(entry.ID)%d.Summarized == 0 {
		d.summaries = append(d.summaries, summary{})
	}
	d.summaries[len(d.summaries)-1].add(v)
}

// Write writes the segment's file. The draft must not be used afterwards, except for its Segment.
func (d *Draft) Write(dir Dir) error {
	return write(dir, d.Segment, func(w *writer) error {
		d.ranks.write(&w.sorted)
		for _, r := range sortByHash(d.records) {
			w.add(uint64(r))
		}
		w.summaries = d.summaries
		return nil
	})
}
