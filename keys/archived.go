package keys

import (
	"context"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// A candidate is an entry that may have a wanted key. Reading one from the archive takes about 100 ms. A look-up knows
// its candidates in advance, so it hands them all to the archive, which fetches them in parallel.

// lastEvicted returns the last entry that this node knows to be only in the archive; 0 if there is none.
func (x *Index) lastEvicted(id replication.StreamID) replication.EntryID {
	tiers := &x.cfg.Engine.Tiers
	archived := tiers.Archived(id, 1).Last.ID
	if archived == 0 {
		return 0
	}
	local, _ := tiers.Local(id)
	return min(archived, max(local.First, 1)-1)
}

// readEvicted reads the next candidates from the archive into s.received. Those candidates must have been evicted from
// the replica.
func (s *scanner) readEvicted(ctx context.Context) error {
	ids := s.candidates
	if s.order != descending {
		n, _ := slices.BinarySearch(ids, s.evicted+1)
		ids = ids[:n]
	}
	if s.archived == nil {
		s.archived = s.index.cfg.Engine.Tiers.Scan(s.req.Stream)
	}
	last := ids[len(ids)-1]
	entries, err := s.archived.Read(ctx,
		engine.ArchiveRun{From: min(ids[0], last), To: max(ids[0], last), Descending: s.req.Descending, Only: ids})
	// Fall back to a scan, which also finds the trimmed entries that the pin keeps.
	if engine.KindOf(err) == engine.KindTrimmed && s.req.Pin != nil {
		s.read(s.nextRun())
		return nil
	}
	if err != nil {
		return err
	}
	got := span{entries[0].ID, entries[len(entries)-1].ID}
	for ; len(s.candidates) > 0 && got.has(s.candidates[0]); s.candidates = s.candidates[1:] {
		s.received = append(s.received, entries[s.candidates[0]-got.low])
	}
	return nil
}

// ReadNewest returns the newest entry of each key within bounds, using only this node's index. It may miss keys, for
// example if the index is behind, and it fails with KindTrimmed after a trim. An ordinary descending look-up would miss
// no key, but on its way to the last key it would also read the older entries of the keys that it has already found.
func (x *Index) ReadNewest(ctx context.Context, req Request, bounds engine.Bounds) engine.Scanner {
	req.From, req.Descending = bounds.First, true
	s := x.newScanner(req, req.within(bounds))
	s.planned, s.evicted = s.rest.low, x.lastEvicted(req.Stream)
	own, list, covered := s.segments()
	if !covered.has(s.rest.high) || own.verify(ctx, list[len(list)-1]) != nil {
		return s
	}
	for _, h := range s.hashes {
		q := search{hashes: []segment.Hash{h}, order: descending, most: 1, part: s.rest}
		if own.findVerified(list, &q) != nil {
			break
		}
		s.candidates = append(s.candidates, q.ids...)
	}
	s.candidates = slices.DeleteFunc(s.candidates, x.lost(req.Stream).Has)
	slices.Sort(s.candidates)
	s.candidates = slices.Compact(s.candidates)
	slices.Reverse(s.candidates)
	return s
}
