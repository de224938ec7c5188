package keys

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// Abandoned entries are lost entries that an operator has given up with ALTER STREAM … ABANDON ENTRIES. The index
// outlives them, and is then the only record of which keys they had. A look-up fails only if one of its candidates is
// abandoned. If no member has that part of the index any more, a blind segment takes its place: an empty file that
// makes every entry in its range a candidate.

// lost returns the abandoned entries of a stream.
func (x *Index) lost(id replication.StreamID) state.LostRanges {
	if x.catalog == nil {
		return nil
	}
	d, _ := x.catalog.Snapshot().StreamByID(id)
	return d.Lost()
}

// writeBlind adds a blind segment that begins at the entry first, and ends at the position last.
func (s *stream) writeBlind(first replication.EntryID, last replication.Position) error {
	draft := segment.NewDraft(s.begin(first), 0)
	draft.Last, draft.Blind = last, true
	if err := draft.Write(s.index.cfg.Dir); err != nil {
		return err
	}
	s.add(draft.Segment)
	return nil
}

// CountLost returns, for each key, how many entries of an abandoned range have that key's hash, according to this
// node's index. unknown counts the entries of the range that the index does not cover.
func (x *Index) CountLost(ctx context.Context, req Request, lost state.LostRange) (counts []int64, unknown int64) {
	all := span{lost.First, lost.Last}
	counts, unknown = make([]int64, len(req.Keys)), int64(all.len())
	own, list, _ := x.newScanner(req, all).segments()
	if len(list) == 0 || own.verify(ctx, list[len(list)-1]) != nil {
		return counts, unknown
	}
	for _, seg := range list {
		part := all.within(span{seg.First(), seg.Last.ID})
		if seg.Blind || part.empty() {
			continue
		}
		found, err := x.countIn(seg, part, req.Keys)
		if own.discardDamaged(err) { // the segment was damaged, or has been merged meanwhile
			return x.CountLost(ctx, req, lost)
		}
		if err != nil {
			continue
		}
		unknown -= int64(part.len())
		for i, n := range found {
			counts[i] += n
		}
	}
	return counts, unknown
}

func (x *Index) countIn(seg segment.Segment, part span, keys [][]byte) (counts []int64, err error) {
	r, err := segment.Open(x.cfg.Dir, seg)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		counts = append(counts, int64(len(r.Append(nil, segment.HashOf(key), part.low, part.high, part.len(), false))))
	}
	return counts, r.Close()
}
