package segment

import (
	"bytes"
	"context"
	"slices"
	"sort"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
)

// The sorted list of a segment has a record for each entry whose value has a Rank. The records are sorted by rank, and
// then by offset. Both fields are big endian, so comparing the bytes of two records gives that order:
//
//	0                          Width        Width+3
//	| the first bytes of the rank | offset |     offset: of the entry within the run
//
// Segment.Width is large enough for every rank of the segment: the bytes that a record leaves out are all zero. So a
// merge only has to pad the narrower records, and an integer takes 11 bytes where a long text takes 35.
//
// The list is a static B-tree like that of the hashes, and comes first in the file.

const offsetBytes = offsetBits / 8

// sortedRecord is a record of a sorted list.
type sortedRecord []byte

func (r sortedRecord) rank() Rank { return RankOf(r[:len(r)-offsetBytes]) }

func (r sortedRecord) offset() int {
	b := r[len(r)-offsetBytes:]
	return int(b[0])<<16 | int(b[1])<<8 | int(b[2])
}

// set writes a rank and an offset into the record. It truncates or pads the rank to fit the record's size.
func (r sortedRecord) set(rank []byte, offset int) {
	width := len(r) - offsetBytes
	clear(r[copy(r[:width], rank):width])
	r[width], r[width+1], r[width+2] = byte(offset>>16), byte(offset>>8), byte(offset)
}

// sortedTree describes where the blocks of a sorted list are in the file.
type sortedTree struct {
	recordBytes, perBlock int
	levels                [maxSortedLevels]struct{ start, records int } // level 0 is the list itself
	height                int                                           // how many elements of levels are in use
	blocks                int                                           // the number of blocks in all levels
}

// maxSortedLevels is enough for MaxEntries records of the greatest width.
const maxSortedLevels = 4

func (s *Segment) sortedTree() (t sortedTree) {
	t.recordBytes = s.Width + offsetBytes
	t.perBlock = 8 * blockRecords / t.recordBytes
	for records := s.Ranked; records > 0; {
		blocks := (records + t.perBlock - 1) / t.perBlock
		t.levels[t.height].start, t.levels[t.height].records = t.blocks, records
		t.height, t.blocks = t.height+1, t.blocks+blocks
		if blocks == 1 {
			break
		}
		records = blocks
	}
	return t
}

// sortedWriter writes a sorted list.
type sortedWriter struct {
	file   *writer
	filled int    // bytes in the file's current block
	firsts []byte // the first record of each block of this level
	size   int    // of a record
}

// next returns the memory for the next record, which the caller has to fill in.
func (w *sortedWriter) next() sortedRecord {
	if w.filled+w.size > 8*blockRecords {
		w.flush()
	}
	w.filled += w.size
	return w.file.block[w.filled-w.size : w.filled]
}

func (w *sortedWriter) flush() {
	if w.filled > 0 {
		w.firsts = append(w.firsts, w.file.block[:w.size]...)
		w.file.writeBlock(w.filled)
		w.filled = 0
	}
}

// finish writes the upper levels of the tree.
func (w *sortedWriter) finish() {
	for w.flush(); len(w.firsts) > w.size; w.flush() {
		level := w.firsts
		w.firsts = nil
		for record := range slices.Chunk(level, w.size) {
			copy(w.next(), record)
		}
	}
}

// merge merges the sorted lists of the readers, and writes the result. It leaves out the entries below the parameter
// first, and makes the offsets relative to first.
func (w *sortedWriter) merge(ctx context.Context, readers []*Reader, first replication.EntryID) error {
	var inputs []*sortedInput
	for _, r := range readers {
		in := newSortedInput(r, first, w.size)
		if in.advance() {
			inputs = append(inputs, in)
		}
	}
	for len(inputs) > 0 {
		least := 0
		for i := 1; i < len(inputs); i++ {
			if bytes.Compare(inputs[i].head, inputs[least].head) < 0 {
				least = i
			}
		}
		copy(w.next(), inputs[least].head)
		if !inputs[least].advance() {
			inputs = slices.Delete(inputs, least, least+1)
		}
		if w.filled > w.size {
			continue
		}
		turn.Step(ctx)
		if ctx.Err() != nil || w.file.err != nil {
			return ctx.Err()
		}
	}
	w.finish()
	return nil
}

// sortedInput is a sorted list that is being merged or cut.
type sortedInput struct {
	reader *Reader
	shift  int          // converts this list's offsets into those of the result
	head   sortedRecord // the current record, converted to the width and the offsets of the result
	rest   []byte       // the records after head in its block
	read   int          // how many records have been loaded
}

// newSortedInput prepares the sorted list of r as an input of a merge. The merge's result begins at the entry first,
// and its records have the given size.
func newSortedInput(r *Reader, first replication.EntryID, size int) *sortedInput {
	return &sortedInput{reader: r, shift: int(r.segment.First()) - int(first), head: make(sortedRecord, size)}
}

// advance moves head to the next record. It passes over the entries before the start of the result.
func (in *sortedInput) advance() bool {
	s := &in.reader.segment
	for size := s.Width + offsetBytes; len(in.rest) > 0 || in.read < s.Ranked; {
		if len(in.rest) == 0 {
			in.rest = in.reader.sortedBlock(0, in.read, s.Ranked)
			in.read += len(in.rest) / size
		}
		record := sortedRecord(in.rest[:size])
		in.rest = in.rest[size:]
		if offset := record.offset() + in.shift; offset >= 0 {
			in.head.set(record[:s.Width], offset)
			return true
		}
	}
	return false
}

// sortedBlock returns consecutive records of one level. They start at the index begin, and stop at the index end, or
// at the end of the block if that comes first.
func (r *Reader) sortedBlock(level, begin, end int) []byte {
	t := &r.sorted
	b, at := r.load(&r.anyBlock, t.levels[level].start+begin/t.perBlock), begin%t.perBlock
	return b[at*t.recordBytes : min(at+end-begin, t.perBlock)*t.recordBytes]
}

// searchSorted returns the index of the first record whose rank satisfies reached, like sort.Search.
func (r *Reader) searchSorted(reached func(Rank) bool) (index int) {
	t := &r.sorted
	for l := t.height - 1; l >= 0; l-- {
		before := max(index-1, 0) * t.perBlock // the start of the last block whose first record precedes the sought one
		records := r.sortedBlock(l, before, t.levels[l].records)
		index = before + sort.Search(len(records)/t.recordBytes, func(i int) bool {
			return reached(sortedRecord(records[i*t.recordBytes:][:t.recordBytes]).rank())
		})
	}
	return index
}

// Locate returns where the ranks of a range are in the sorted list: from index begin up to, but not including, index end.
func (r *Reader) Locate(wanted *Range) (begin, end int) {
	if wanted.High.below(&wanted.Low) {
		return 0, 0
	}
	end = r.segment.Ranked
	if wanted.Low != (Rank{}) {
		begin = r.searchSorted(func(rank Rank) bool { return !rank.below(&wanted.Low) })
	}
	if wanted.High != MaxRank && begin < end {
		end = r.searchSorted(func(rank Rank) bool { return wanted.High.below(&rank) })
	}
	return begin, max(begin, end) // a damaged block may give any index
}

// Sorted returns the record of the sorted list at an index.
func (r *Reader) Sorted(i int) (Rank, replication.EntryID) {
	record := sortedRecord(r.sortedBlock(0, i, i+1))
	return record.rank(), r.segment.First() + replication.EntryID(record.offset())
}

// AppendSorted appends to ids the entries of the records begin..end-1 of the sorted list. It skips the entries outside
// the range from..to.
func (r *Reader) AppendSorted(ids []replication.EntryID, begin, end int, from, to replication.EntryID) []replication.EntryID {
	first, size := r.segment.First(), r.sorted.recordBytes
	for begin < end {
		records := r.sortedBlock(0, begin, end)
		begin += len(records) / size
		for ; len(records) > 0; records = records[size:] {
			if id := first + replication.EntryID(sortedRecord(records[:size]).offset()); from <= id && id <= to {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
