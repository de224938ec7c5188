package segment

import (
	"errors"
	"fmt"
	"sort"
	"sync"
	"syscall"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
)

// DamagedError says that the file of a segment is missing, unreadable, or not what was written.
type DamagedError struct {
	Segment Segment
	Err     error
}

func (e *DamagedError) Error() string { return fmt.Sprintf("file %s: %v", e.Segment.Name(), e.Err) }
func (e *DamagedError) Unwrap() error { return e.Err }

// Reader searches one segment. After an error its results are meaningless, and Close returns the error.
type Reader struct {
	segment   Segment
	dir       Dir
	kept      Blocks
	file      File // nil until a block has to be read from the file
	seed      uint64
	levels    []level // the levels of the tree, starting with the records
	summaries level
	sorted    sortedTree
	anyBlock  level // the whole file, for the sorted list and for copies
	buffers   [maxLevels + 2]block
	err       error
}

// maxLevels is the height of a tree with MaxEntries records.
const maxLevels = 3

// level is a level of the tree, or the summaries.
type level struct {
	start   int // the number of its first block in the file
	records int
	loaded  int    // the index of the level's block that is in memory, or -1
	content *block // the content of that block
	buffer  *block // holds a block that is not in the cache
}

var readers = sync.Pool{New: func() any { return new(Reader) }}

// Open opens a segment.
func Open(dir Dir, s Segment) (*Reader, error) {
	r := newReader(dir, s, nil)
	if !r.openFile() {
		return nil, r.Close()
	}
	return r, nil
}

func newReader(dir Dir, s Segment, kept Blocks) *Reader {
	r := readers.Get().(*Reader)
	r.segment, r.dir, r.kept, r.file, r.levels, r.err = s, dir, kept, nil, r.levels[:0], nil
	r.sorted, r.anyBlock = sortedTree{}, level{loaded: -1, buffer: &r.buffers[maxLevels+1]}
	if s.IsSorted() {
		r.sorted = s.sortedTree()
	}
	for start, records := r.sorted.blocks, s.records(); ; start, records = start+blocksOf(records), blocksOf(records) {
		r.levels = append(r.levels, level{start: start, records: records, loaded: -1, buffer: &r.buffers[len(r.levels)]})
		if records <= blockRecords {
			r.summaries = level{start: start + blocksOf(records), loaded: -1, buffer: &r.buffers[maxLevels]}
			return r
		}
	}
}

// openFile opens the file unless it is open, and returns false after any error.
func (r *Reader) openFile() bool {
	if r.file != nil || r.err != nil {
		return r.err == nil
	}
	name := r.segment.Name()
	file, err := r.dir.Open(name)
	if err != nil {
		r.err = err
		return false
	}
	r.file, r.seed = file, xxhash.Sum64String(name)
	return true
}

// Close closes the reader, and returns its first error. The reader must not be used afterwards.
func (r *Reader) Close() error {
	defer readers.Put(r)
	err := r.err
	if r.file != nil {
		err = errors.Join(err, r.file.Close())
	}
	if err == nil || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return err
	}
	return &DamagedError{r.segment, err}
}

// Append appends to ids the entries whose keys have the hash h, in ascending order. It considers only the range
// from..to, which must lie in the segment. The parameter most limits the number of entries. If there are more, Append
// takes the first ones, or the last ones if last is set.
func (r *Reader) Append(ids []replication.EntryID, h Hash, from, to replication.EntryID,
	most int, last bool) []replication.EntryID {
	first := r.segment.First()
	low, high := uint64(h)|uint64(from-first), uint64(h)|uint64(to-first)
	i, records := r.search(func(record uint64) bool { return record >= low }), r.levels[0].records
	if last && i < records && r.record(i) <= high {
		i = max(i, r.search(func(record uint64) bool { return record > high })-most)
	}
	for end := min(records, i+most); i < end && r.record(i) <= high; i++ {
		ids = append(ids, first+replication.EntryID(r.record(i)%MaxEntries))
	}
	return ids
}

// Count returns how many entries in the range from..to have the hash h. It also returns the first and the last such
// entry.
func (r *Reader) Count(h Hash, from, to replication.EntryID) (count int, first, last replication.EntryID) {
	base := r.segment.First()
	begin := r.search(func(record uint64) bool { return record >= uint64(h)|uint64(from-base) })
	end := r.search(func(record uint64) bool { return record > uint64(h)|uint64(to-base) })
	if begin >= end {
		return 0, 0, 0
	}
	return end - begin, base + replication.EntryID(r.record(begin)%MaxEntries), base + replication.EntryID(r.record(end-1)%MaxEntries)
}

// ReadPiece returns a part of a segment's file, after it has checked its blocks. offset and size are multiples of 4 KiB.
// The result is shorter at the end of the file.
func ReadPiece(dir Dir, s Segment, offset, size uint64) (piece []byte, err error) {
	r, err := Open(dir, s)
	if err != nil {
		return nil, err
	}
	blocks := uint64(r.summaries.start + s.summaryBlocks())
	for n := offset / blockBytes; n < blocks && uint64(len(piece)) < size; n++ {
		piece = append(piece, r.load(&r.anyBlock, int(n))[:]...)
	}
	return piece, r.Close()
}

// search returns the index of the first record that satisfies reached, as sort.Search does.
func (r *Reader) search(reached func(record uint64) bool) (index int) {
	for l := len(r.levels) - 1; l >= 0 && r.levels[l].records > 0; l-- {
		n := max(index-1, 0) // the last block whose first record precedes the one that is sought
		b, before := r.load(&r.levels[l], n), n*blockRecords
		index = before + sort.Search(min(blockRecords, r.levels[l].records-before), func(i int) bool {
			return reached(b.record(i))
		})
	}
	return index
}

func (r *Reader) record(i int) uint64 { return r.word(&r.levels[0], i) }

func (r *Reader) word(l *level, i int) uint64 {
	return r.load(l, i/blockRecords).record(i % blockRecords)
}

// load returns block n of a level.
func (r *Reader) load(level *level, n int) *block {
	if level.loaded != n {
		level.loaded, level.content = n, r.kept.get(&r.segment, level.start+n)
	}
	if level.content == nil {
		level.content = level.buffer
		r.read(level.content, level.start+n)
	}
	return level.content
}

// read reads block n of the file into b, and checks it.
func (r *Reader) read(b *block, n int) {
	if !r.openFile() {
		return
	}
	if read, err := r.file.ReadAt(b[:], int64(n)*blockBytes); read < blockBytes {
		r.err = fmt.Errorf("block %d: %w", n, err)
	} else if b.record(blockRecords) != b.checksum(r.seed, n) {
		r.err = fmt.Errorf("block %d: wrong checksum", n)
	} else {
		r.kept.add(&r.segment, n, b)
	}
}
