package store

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication/node"
)

// merger merges small blob files, and their tables, in the background.
//
// Each checkpoint makes a blob file and a table, however little was appended. Pebble never joins blob files, and it has
// no reason to compact the tables of a stream, whose keys do not overlap. So a quiet node, with a checkpoint every ten
// minutes, would collect 144 blob files and 144 tables a day. The merger works in passes over all small files, and a
// pass consists of rounds:
//
//  1. The live packs of some files are written to the memtable again, unchanged: see packCopier.
//  2. A flush puts them into one blob file.
//  3. A compaction drops the old keys, and Pebble deletes the files to which no key refers.
//
// No step changes what a reader sees, so none is in the journal, and a crash only loses work.
type merger struct {
	store  *Store
	cancel context.CancelFunc
	runs   sync.WaitGroup

	// The field remaining is how many small files the last pass has left, such as the last file of each stream that has
	// files of its own (hotStreams). They do not count towards the next pass, which would otherwise start at once. Only
	// the method run uses this field.
	remaining int
}

const (
	// minSmallBlobs is how many new small files start a pass. A pass also compacts the keys near the keys of those
	// files. So a large database waits longer, until it has one small file for every Config.FileBytes of its size.
	minSmallBlobs = 128

	// The limits of a round.
	maxMergedBytes = 32 << 20
	maxMergedFiles = 1024

	// mergePause is the least time between two rounds, and between two looks at the files.
	mergePause = 5 * time.Second
	// quietRate is a rate in bytes per second. On average, the merger copies no faster than that. It also waits while
	// appends are faster than that, but delays a round by at most maxMergeDelay.
	quietRate     = 1 << 20
	maxMergeDelay = 10 * time.Minute
)

func startMerger(s *Store) *merger {
	ctx, cancel := context.WithCancel(context.Background())
	m := &merger{store: s, cancel: cancel}
	if !s.config.ReadOnly {
		m.runs.Go(func() { m.run(ctx) })
	}
	return m
}

// stop must return before the database is closed.
func (m *merger) stop() {
	m.cancel()
	m.runs.Wait()
}

func (m *merger) run(ctx context.Context) {
	for seen := uint64(0); m.awaitTurn(ctx); {
		files := m.store.db.Metrics().BlobFiles.LiveCount
		if files != seen {
			seen = files
			m.passIfDue(ctx)
		}
	}
}

// awaitTurn waits until a round may begin. It returns false if the store is closing or has failed.
func (m *merger) awaitTurn(ctx context.Context) bool {
	s := m.store
	for began := time.Now(); ; {
		before := s.pace.total.Load()
		if !backoff.Sleep(ctx, mergePause) || s.failure.first() != nil {
			return false
		}
		quiet := s.pace.total.Load()-before < int64(quietRate*mergePause/time.Second)
		possible := !s.config.ReadOnly && s.Space().Room == node.RoomEnough && s.compactor.idle()
		if possible && (quiet || time.Since(began) >= maxMergeDelay) {
			return true
		}
	}
}

// passIfDue merges the small files if there are enough of them. If a round fails, its files are left to the next
// pass.
func (m *merger) passIfDue(ctx context.Context) {
	small := m.smallBlobs()
	m.remaining = min(m.remaining, len(small))
	if len(small)-m.remaining < max(minSmallBlobs, int(m.store.Size()/m.store.config.FileBytes)) {
		return
	}
	for len(small) > 0 {
		r, err := m.planRound(small)
		if err == nil {
			small = small[r.taken:]
			err = m.merge(ctx, r)
		}
		if err != nil && ctx.Err() == nil {
			m.store.config.Logger.Warn("some small files are not merged for now", "error", firstLine(err))
		}
		if !m.awaitTurn(ctx) {
			return
		}
	}
	m.remaining = len(m.smallBlobs())
}

// smallBlobs lists the small blob files in the order of their keys, so that a round takes neighbors.
func (m *merger) smallBlobs() (small []blobID) {
	l, err := m.store.files.layoutOf(allEntries)
	if err != nil { // the database is closed
		return nil
	}
	defer l.close()
	slices.SortFunc(l.tables, func(a, b table) int { return bytes.Compare(a.Smallest.UserKey, b.Smallest.UserKey) })
	limit, listed := min(m.store.config.FileBytes/4, m.store.config.MemTableBytes/8), make(map[blobID]bool)
	for _, t := range l.tables {
		for _, id := range t.blobs {
			if file, _ := l.blobs(id); file.values < limit && !listed[id] {
				small, listed[id] = append(small, id), true
			}
		}
	}
	return small
}

// mergeRound is the plan of a round.
type mergeRound struct {
	taken  int // how many files of the pass it covers, including those that are gone
	files  map[blobID]bool
	span   pebble.KeyRange // of the tables that refer to the files
	values uint64          // bytes to copy, at most
	keys   uint64          // bytes to compact, without the tables of a single block
}

// planRound plans a round that covers a prefix of the files that are listed in the parameter small.
func (m *merger) planRound(small []blobID) (mergeRound, error) {
	r := mergeRound{files: make(map[blobID]bool)}
	l, err := m.store.files.layoutOf(allEntries)
	if err != nil {
		return r, err
	}
	defer l.close()
	for _, id := range small[:min(len(small), maxMergedFiles)] {
		r.taken++
		if file, exists := l.blobs(id); exists {
			r.files[id] = true
			r.values += file.values
		}
		if r.values >= min(maxMergedBytes, m.room()/2) {
			break
		}
	}
	r.span = l.spanOf(func(id blobID) bool { return r.files[id] })
	for _, t := range l.tables {
		if t.overlaps(r.span) && t.Size > blockBytes {
			r.keys += t.Size
		}
	}
	return r, nil
}

// room returns how many bytes a round may write: half of what the disk has beyond its reserve.
func (m *merger) room() uint64 {
	space := m.store.Space()
	if space.Reserve == 0 {
		return maxReserve
	}
	return (space.Free - min(space.Free, space.Reserve+space.Owed)) / 2
}

// merge runs a round if it fits on the disk, and then rests in proportion to its work.
func (m *merger) merge(ctx context.Context, r mergeRound) error {
	s := m.store
	if len(r.files) == 0 || r.values+r.keys > m.room() {
		return nil
	}
	copier := packCopier{store: s}
	if err := copier.copy(ctx, r.span, r.files); err != nil {
		return err
	}
	s.compactor.add(r.span)
	backoff.Sleep(ctx, time.Duration(scale(uint64(time.Second), r.values, quietRate)+scale(uint64(restPerMiB), r.keys, 1<<20)))
	return nil
}
