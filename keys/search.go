package keys

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// span is the range of entries low..high. It is empty if low > high.
type span struct{ low, high replication.EntryID }

func (s span) empty() bool { return s.low > s.high }

func (s span) len() int {
	if s.empty() {
		return 0
	}
	return int(s.high-s.low) + 1
}

func (s span) has(id replication.EntryID) bool { return s.low <= id && id <= s.high }

func (s span) within(t span) span { return span{max(s.low, t.low), min(s.high, t.high)} }

// direction is the order in which entries are read.
type direction bool

const ascending, descending direction = false, true

// segments yields a list of segments in the order of reading.
func (d direction) segments(list []segment.Segment) iter.Seq[segment.Segment] {
	return func(yield func(segment.Segment) bool) {
		for i := range list {
			if d == descending {
				i = len(list) - 1 - i
			}
			if !yield(list[i]) {
				return
			}
		}
	}
}

// start returns the entry of s that is read first. The method end returns the entry that is read last.
func (d direction) start(s span) replication.EntryID {
	if d == descending {
		return s.high
	}
	return s.low
}

func (d direction) end(s span) replication.EntryID { return (!d).start(s) }

// upTo returns the part of s up to and including id, in reading order. The method after returns the rest of s.
func (d direction) upTo(s span, id replication.EntryID) span {
	if d == descending {
		return span{max(s.low, id), s.high}
	}
	return span{s.low, min(s.high, id)}
}

func (d direction) after(s span, id replication.EntryID) span {
	if d == descending {
		return span{s.low, min(s.high, id-1)}
	}
	return span{max(s.low, id+1), s.high}
}

// head returns the n entries of s that are read first.
func (d direction) head(s span, n int) span {
	switch {
	case s.len() <= n:
		return s
	case d == descending:
		return span{s.high - replication.EntryID(n-1), s.high}
	}
	return span{s.low, s.low + replication.EntryID(n-1)}
}

// search holds the input and the result of a search for candidates in the segments.
type search struct {
	hashes []segment.Hash // ascending
	order  direction
	most   int
	// ids lists all candidates within the span part, in reading order. The search shortens part as far as necessary to
	// keep the number of ids within the limit in the field most.
	part span
	ids  []replication.EntryID
}

// committed returns the segments that end at or before commit, and the entries that they cover.
func (s *stream) committed(commit replication.EntryID) ([]segment.Segment, span) {
	list := s.list()
	for len(list) > 0 && lastOf(list).ID > commit {
		list = list[:len(list)-1]
	}
	if len(list) == 0 {
		return nil, span{1, 0}
	}
	return list, span{list[0].First(), lastOf(list).ID}
}

// errStale says that a search has to begin again, with fewer segments.
var errStale = errors.New("the segments have changed")

// find runs a search within the committed segments in list.
func (s *stream) find(ctx context.Context, list []segment.Segment, q *search) error {
	if err := s.verify(ctx, list[len(list)-1]); err != nil {
		return err
	}
	return s.findVerified(list, q)
}

func (s *stream) findVerified(list []segment.Segment, q *search) error {
	for seg := range q.order.segments(list) {
		if err := q.in(s.index, seg); s.discardDamaged(err) {
			return errStale
		} else if err != nil {
			return err
		}
	}
	return nil
}

// comparison records that verify has found a segment's last entry among the committed entries of a replica. The result
// stays valid for that replica, which never replaces committed entries (I5). After a recovery there is a new replica
// with another Progress, so the recorded comparison no longer matches.
type comparison struct {
	replica *node.Progress
	entry   replication.Position
	// recovered is the last recovery that the node knew of at the time of the comparison. If the stream has never been
	// recovered, evictedPosition does not check the entry, so the comparison has to be repeated after a recovery.
	recovered replication.ConfigNumber
}

// verify checks that a segment was made from the entries that the stream has now. The chain of the segment's last entry
// is a checksum of the whole log up to that entry, so the check also verifies all earlier segments. verify discards a
// segment that fails the check.
func (s *stream) verify(ctx context.Context, seg segment.Segment) error {
	cfg := &s.index.cfg
	replica, hosted := cfg.Engine.Progress(s.id)
	now := comparison{replica, seg.Last, cfg.Engine.Recovered(s.id)}
	committed := hosted && !replica.Gone() && seg.Last.ID <= replica.Commit()
	if last := s.verified.Load(); committed && last != nil && *last == now {
		return nil
	}
	at, err := firstPosition(cfg.Storage.Scan(node.ScanRequest{Stream: s.id, From: seg.Last.ID, To: seg.Last.ID, NoData: true}))
	if err != nil {
		if archived := cfg.Engine.Tiers.Archived(s.id, 1); seg.Last.ID <= archived.Last.ID {
			at, err = s.evictedPosition(ctx, seg.Last, archived)
		}
	}
	if err != nil {
		return err
	}
	if at != seg.Last {
		s.discard(seg)
		return errStale
	}
	if committed {
		s.verified.Store(new(now))
	}
	return nil
}

// The method in adds the candidates from one segment to q.
func (q *search) in(x *Index, seg segment.Segment) error {
	covered := span{seg.First(), seg.Last.ID}
	if q.part.within(covered).empty() {
		return nil
	}
	if seg.Blind {
		for some := q.order.head(q.part.within(covered), q.most); !some.empty(); some.low++ {
			q.ids = append(q.ids, some.low)
		}
		q.cut()
		return nil
	}
	r := x.blocks.Search(x.cfg.Dir, seg)
	q.read(r, covered)
	return r.Close()
}

// read adds the candidates from a segment that covers the given entries.
func (q *search) read(r *segment.Reader, covered span) {
	for _, h := range q.hashes {
		if s := q.part.within(covered); !s.empty() {
			q.ids = r.Append(q.ids, h, s.low, s.high, q.most, q.order == descending)
		}
		if len(q.ids) > 2*q.most {
			q.cut()
		}
	}
	q.cut()
}

// cut sorts the candidates in reading order. If there are q.most or more, it keeps the first q.most, and shortens the
// part to match.
func (q *search) cut() {
	slices.Sort(q.ids)
	if q.order == descending {
		slices.Reverse(q.ids)
	}
	if len(q.ids) >= q.most {
		q.ids = q.ids[:q.most]
		q.part = q.order.upTo(q.part, q.ids[q.most-1])
	}
}
