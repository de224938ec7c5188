package keys

import (
	"context"
	"slices"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// The first segment of an index usually covers some trimmed entries, and still holds their hashes and, in its
// summaries, some of their values. A purge removes those by cutting the segment. The builder makes the cut, so that
// only one goroutine ever writes the files of an index. A blind segment (lost.go) needs no cut, because its file is
// empty.

// Purge asks the builders to remove all index data about dropped streams, and about each stream's entries below
// firsts[id]. It does not wait. It returns the streams that are not done yet, so call it until it returns none. An
// error says why one of those streams makes no progress.
func (x *Index) Purge(firsts map[replication.StreamID]replication.EntryID) (pending []replication.StreamID, err error) {
	snapshot := x.catalog.Snapshot()
	restoring := snapshot.RestoresOn(x.cfg.Self)
	hasLeft := func(id replication.StreamID) bool {
		d, _ := snapshot.StreamByID(id)
		return !d.Config.Has(x.cfg.Self) && !slices.Contains(restoring, id)
	}
	for _, s := range x.all() {
		if first := uint64(firsts[s.id]); hasLeft(s.id) || max(s.purged.Load(), 1) < first {
			pending = append(pending, s.id)
			s.purgeBelow.Store(first)
			s.wake()
			if failure := s.failure.Load(); failure != nil {
				err = *failure
			}
		}
	}
	if len(pending) > 0 {
		return pending, err
	}
	names, err := x.cfg.Dir.List() // a removal may have failed
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if seg, ok := segment.Parse(name); ok && !seg.Blind && (hasLeft(seg.Stream) || seg.First() < firsts[seg.Stream]) {
			pending = append(pending, seg.Stream)
		}
	}
	return pending, x.cfg.Dir.Sync()
}

// all lists the indexes of both builders.
func (x *Index) all() (list []*stream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, b := range []*builder{x.keys, x.others} {
		for _, streams := range b.streams {
			list = append(list, streams...)
		}
	}
	return list
}

// purge cuts the first segment if Purge has asked for that. The parameter oldest is the lowest entry that is still
// needed: the caller has removed the segments that end before it, and no future segment begins before it.
func (s *stream) purge(oldest replication.EntryID) error {
	first := min(oldest, replication.EntryID(s.purgeBelow.Load()))
	if list := s.list(); len(list) > 0 && list[0].First() < first && !list[0].Blind {
		if err := s.cut(s.builder().ctx, list[0], first); err != nil {
			return err
		}
	}
	s.purged.Store(uint64(first))
	return nil
}

func (s *stream) cut(ctx context.Context, whole segment.Segment, first replication.EntryID) error {
	if !s.index.hasRoomFor(whole) {
		return errNoRoom
	}
	if inTurns := s.definition.InTurns; inTurns != nil {
		var done func()
		ctx, done = inTurns(ctx)
		defer done()
	}
	rest, err := segment.Cut(ctx, s.index.cfg.Dir, whole, first)
	if err != nil {
		return err
	}
	s.replace([]segment.Segment{whole}, rest)
	s.failure.Store(nil)
	return nil
}
