package store

import (
	"cmp"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// usageEffort is about how many bytes one call of DiskUsage reads. The rest of the stream is estimated by Pebble,
// until later calls have measured it too.
const usageEffort = 4 << 20

// DiskUsage estimates how many bytes a stream's entries take on disk, or will take once they are flushed.
func (s *Store) DiskUsage(stream replication.StreamID) (uint64, error) {
	return s.SizeOf(stream, 0, format.LastEntryID)
}

// SizeOf is like DiskUsage, but only for the entries from..to.
func (s *Store) SizeOf(stream replication.StreamID, from, to replication.EntryID) (uint64, error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.users.leave()
	var size uint64
	asked := entriesUpTo(stream, to)
	if from > 0 {
		asked.Start = format.AppendEntryKey(nil, stream, from)
	}
	rest := asked
	err := s.withStretches(stream, usageEffort, func(m *sizer, all []stretch, complete bool) (err error) {
		size, err = m.totalWithin(all, from, to)
		if n := len(all); complete || (n > 0 && all[n-1].last >= to) {
			rest.Start = rest.End
		} else if n > 0 && all[n-1].last >= from {
			rest.Start = format.AppendEntryKeyAfter(nil, stream, all[n-1].last)
		}
		return err
	})
	if pebble.IsCorruptionError(err) { // a stream that is being repaired has a size too
		size, rest, err = 0, asked, nil
	}
	if err != nil {
		return 0, err
	}
	more, err := s.files.tableBytes(rest.Start, rest.End)
	open := s.open.snapshot(stream, to, func() {})
	return size + more + compressedSize(open.Body), err
}

// SeekSize returns the start of the longest suffix of from..to whose compressed size fits in bytes. If no suffix fits,
// it returns the last id of the range. The result depends only on the stream's own entries, and not on the files that
// hold them.
func (s *Store) SeekSize(stream replication.StreamID, from, to replication.EntryID, bytes uint64) (replication.EntryID, error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.users.leave()
	if j := s.journaled.Load(); j != nil {
		s.writing.Lock()
		err := j.closePack(stream)
		s.writing.Unlock()
		if err != nil {
			return 0, err
		}
	}
	var beyond replication.EntryID
	err := s.withStretches(stream, math.MaxInt, func(m *sizer, all []stretch, _ bool) (err error) {
		beyond, err = m.fitUpTo(all, to, bytes)
		return err
	})
	if err != nil {
		return 0, err
	}
	return min(max(beyond+1, from), to), nil
}

// withStretches calls use with the stretches of a stream, which are ranges of its entries with their sizes. The list is
// incomplete if measuring all of them would have read more than effort bytes.
func (s *Store) withStretches(
	stream replication.StreamID, effort int, use func(m *sizer, all []stretch, complete bool) error,
) error {
	known := s.sizes.lock(stream)
	defer known.mu.Unlock()
	it, err := s.packsUpTo(stream, format.LastEntryID)
	if err != nil {
		return err
	}
	m := &sizer{store: s, stream: stream, it: it}
	complete, err := known.update(m, effort)
	if err == nil {
		err = use(m, known.stretches, complete)
	}
	closed := it.Close()
	return cmp.Or(err, closed) // Close repeats errors of reads
}
