package keys

import (
	"errors"
	"time"

	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

const (
	// fewDelay is how long fewer entries than a batch wait for more.
	fewDelay = time.Second
	// fewest is the part of a batch that is not worth a file.
	fewest = 32
	// retryPause follows a failure.
	retryPause = 5 * time.Second

	// A visit reads at most so many batches and bytes, which bounds its memory and the wait of other streams.
	visitBatches = 256
	visitBytes   = 32 << 20

	// mergeFactor is how many times a segment's size must follow it before they are merged. A stream of n entries has
	// about 1.5 log4(n) segments, and each record is written log4(n) times.
	mergeFactor = 3
	// mergeMost limits the files that a merge opens.
	mergeMost = 16
)

var errNoRoom = errors.New("the disk is nearly full")

// visit makes the segments follow the replica. An idle stream is not visited: each change of the replica wakes it.
func (s *stream) visit() {
	if s.fetching.Load() {
		return
	}
	p, hosted := s.index.cfg.Engine.Progress(s.id)
	if hosted {
		p.AfterChange(s.wake)
	}
	if !hosted || p.Gone() { // the replica is being made, or is damaged
		s.wakeIn(fewDelay)
		return
	}
	local, tail := p.First(), p.Tail()
	archived := s.index.cfg.Engine.Tiers.Archived(s.id, local)
	first := archived.First
	if first < local && archived.Last.ID == 0 { // it is not known yet whether those were trimmed or evicted
		s.wakeIn(fewDelay)
		return
	}
	s.retain(func(seg segment.Segment) bool { return first <= seg.Last.ID && seg.Last.ID <= tail })
	if list := s.list(); len(list) > 0 && list[0].First() > first { // segments are only ever added at the end
		s.discard(list[0])
	}
	next := span{max(first, lastOf(s.list()).ID+1), p.Commit()}
	for _, gap := range p.Gaps() {
		if gap.Hi >= next.low {
			next.high = min(next.high, gap.Lo-1)
		}
	}
	switch {
	case next.empty() || time.Now().Before(s.retry):
	case next.low < local:
		s.fetch(span{next.low, local - 1}, first)
	case next.low <= archived.Last.ID || s.isDue(next.len()): // a look-up should not have to scan the archive for a few entries
		s.note(s.build(next, first, s.index.cfg.Storage.Scan))
	}
}

// isDue reports whether so many new entries are to be indexed now. If they have to wait, it arranges a visit.
func (s *stream) isDue(entries int) bool {
	batch, now := s.index.cfg.Batch, time.Now()
	switch {
	case entries <= batch/fewest:
		return false
	case entries < batch && s.due.IsZero():
		s.due = s.wakeIn(fewDelay)
		return false
	case entries < batch && now.Before(s.due):
		return false
	}
	s.due = time.Time{}
	return true
}

// note handles the outcome of build.
func (s *stream) note(err error) {
	if err == nil || s.discardDamaged(err) || s.index.closing.Err() != nil {
		s.failing = false
		return
	}
	if !s.failing {
		s.index.cfg.Logger.Warn("the index of keys falls behind, so look-ups get slower", "stream", s.id, "reason", err)
	}
	s.failing, s.retry = true, s.wakeIn(retryPause)
}

// build indexes some of the next entries. first is the lowest that the stream keeps.
func (s *stream) build(next span, first replication.EntryID, scan func(node.ScanRequest) node.Scanner) error {
	if s.index.cfg.Storage.Space().Room != node.RoomEnough {
		return errNoRoom
	}
	if lost, ok := s.index.lost(s.id).At(next.low); ok {
		return s.writeBlind(next.low, lost.End().Position)
	}
	list, seg := s.list(), s.begin(next.low)
	to := min(next.high, seg.After.ID+replication.EntryID(visitBatches*s.index.cfg.Batch))
	hashes, err := s.read(&seg, to, scan(node.ScanRequest{Stream: s.id, From: seg.First(), To: to}))
	if errors.Is(err, errOtherHistory) && len(hashes) == 0 && len(list) > 0 {
		s.discard(list[len(list)-1])
		return nil
	}
	if len(hashes) == 0 {
		return err // without one, the entries were trimmed meanwhile, which wakes the stream
	}
	if seg.Last.ID < next.high {
		defer s.wake()
	}
	return s.write(seg, hashes, first)
}

// begin returns an empty segment that begins with an entry.
func (s *stream) begin(first replication.EntryID) segment.Segment {
	seg := segment.Segment{Stream: s.id, Column: s.column, After: replication.Position{ID: first - 1}}
	if last := lastOf(s.list()); last.ID == seg.After.ID {
		seg.After = last
	}
	return seg
}

// write adds a segment.
func (s *stream) write(seg segment.Segment, hashes []segment.Hash, first replication.EntryID) error {
	if s.index.cfg.Storage.Space().Room != node.RoomEnough {
		return errNoRoom
	}
	if err := segment.Write(s.index.cfg.Dir, seg, hashes); err != nil {
		return err
	}
	s.add(seg)
	return s.merge(first)
}

var errOtherHistory = errors.New("the entries do not continue those before")

// read hashes the keys of the entries after seg.After, at most up to an entry, and sets seg.Last.
func (s *stream) read(seg *segment.Segment, to replication.EntryID, scan node.Scanner) (hashes []segment.Hash, err error) {
	defer func() { err = errors.Join(err, scan.Close()) }()
	hashes, seg.Last = make([]segment.Hash, 0, to-seg.After.ID), seg.After
	for bytes := 0; bytes < visitBytes && scan.Next(); {
		e := scan.Entry()
		if e.ID != seg.Last.ID+1 {
			break
		}
		if seg.Last.Chain != 0 && e.Chain != seg.Last.Chain.Next(e.Sum) {
			return hashes, errOtherHistory
		}
		hashes, seg.Last = append(hashes, segment.HashOf(keyOf(e, s.column))), e.Position()
		bytes += e.Size()
	}
	return hashes, scan.Err()
}

// keyOf returns the stored bytes of an entry's key; nil if the entry is no row with a key, which no writer appends.
func keyOf(e *replication.Entry, column int) []byte {
	key, err := row.Field(e.Data, column)
	if err != nil {
		return nil
	}
	return key
}

// merge merges the newest segments, if they are many for their size.
func (s *stream) merge(first replication.EntryID) error {
	parts := toMerge(s.list(), first)
	if parts == nil {
		return nil
	}
	if !s.index.hasRoomFor(segment.Merged(parts)) {
		return errNoRoom
	}
	if err := segment.Merge(s.index.closing, s.index.cfg.Dir, parts); err != nil {
		return err
	}
	s.replace(parts)
	return nil
}

// toMerge returns the end of list that should become one segment, or nil. It leaves out a segment that begins below
// first: that is removed when it is trimmed entirely, and would never be if it went on growing.
func toMerge(list []segment.Segment, first replication.EntryID) (parts []segment.Segment) {
	after := 0
	for i := len(list) - 1; i >= max(0, len(list)-mergeMost); i-- {
		if list[i].Blind || list[i].First() < first || list[i].Len()+after > segment.MaxEntries {
			break
		}
		if after >= mergeFactor*list[i].Len() || len(list)-i == mergeMost {
			parts = list[i:]
		}
		after += list[i].Len()
	}
	return parts
}
