// Package segment reads and writes the files of indexes. A segment covers a run of entries of one stream,
// and never changes. It has a record for each entry with a hash, sorted as numbers:
//
//	64                     24            0
//	| hash of the key      | offset      |     offset: of the entry within the run
//
// So the entries of a key are adjacent and in order. Keys may share a hash: a segment yields candidates.
//
// A file is a static B-tree. First come the blocks of the records. Each further level has the first record of each
// block of the level before, until one block is enough. A block is
//
//	0                           4088       4096
//	| 511 records, zero padded  | checksum |      little endian
//
// Two other sections answer ranges of values. A sorted list may precede the hashes (sorted.go), and summaries may follow
// them (summary.go):
//
//	| sorted list | its upper levels | hashes | their upper levels | summaries |
//
// All else is in the file's name, which also seeds the checksums, together with the block's number.
//
// To test it: go test ./keys/segment
package segment

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
)

const (
	offsetBits = 24
	// MaxEntries is the greatest number of entries that one segment can cover.
	MaxEntries = 1 << offsetBits

	blockBytes   = 4096
	blockRecords = blockBytes/8 - 1
)

// Hash is the hash of a key, in the upper bits of a record.
type Hash uint64

// HashOf hashes the stored bytes of a key.
func HashOf(key []byte) Hash { return Hash(xxhash.Sum64(key) >> offsetBits << offsetBits) }

// Fingerprint identifies the definition of an index.
type Fingerprint uint64

// Key is the fingerprint of the index of a stream's key.
const Key Fingerprint = 0

// LastKey is the greatest fingerprint of a further key.
const LastKey Fingerprint = 1<<42 - 1

// FurtherKey returns the fingerprint of a further key, which is a table's unique key other than its main key. sum is
// the checksum of the key's definition. Keys on the same columns get the same fingerprint, and so share their files.
func FurtherKey(sum uint64) Fingerprint { return 1<<41 | Fingerprint(sum)&LastKey }

// IsKey reports whether f is the fingerprint of a stream's own key or of a further key.
func (f Fingerprint) IsKey() bool { return f == Key || (FurtherKey(0) <= f && f <= LastKey) }

// Failures summarizes the entries of a segment whose values could not be computed. If the segment is built again, a
// timeout may hit other entries. Sum distinguishes the two files, so that a search never mixes their blocks.
type Failures struct {
	Count int
	Sum   uint64 // the sum of the hashes of the entries' ids
}

func failureOf(id replication.EntryID) Failures {
	return Failures{1, xxhash.Sum64(binary.LittleEndian.AppendUint64(make([]byte, 0, 8), uint64(id)))}
}

func (f Failures) plus(o Failures) Failures { return Failures{f.Count + o.Count, f.Sum + o.Sum} }

// Segment describes a file that covers the entries from After.ID+1 to Last.ID.
type Segment struct {
	Stream replication.StreamID
	Index  Fingerprint
	Column int // the key's column; 0 for other indexes
	// The chains in After and Last tie the segment to one history of the stream. After.Chain is 0 if it was not
	// known.
	After, Last replication.Position
	// Blind says that the entries were lost before they were indexed, so each entry is a candidate for every key. A
	// blind segment has an empty file, and is never merged.
	Blind bool

	// These fields are zero in the index of the stream's key, which has one record for each entry, and no other
	// sections.
	Records    int
	Failures   Failures
	Summarized int // how many entries a summary covers; 0 if there are no summaries
	Gaps       int // how many gaps a summary may have, up to MaxGaps; release 0.7 knows only 0
	Ranked     int // the number of records in the sorted list
	Width      int // the bytes of a rank in such a record; 0 if there is no sorted list
}

// IsSorted reports whether s has a sorted list. It then also has a record with NullHash for each null.
func (s Segment) IsSorted() bool { return s.Width > 0 }

const (
	nameFormat   = "%d-%d-%d-%016x-%d-%016x.v1"
	indexFormat  = "-%016x-%d-%d-%x-%d" // follows nameFormat, except in the index of the stream's key
	gapsFormat   = "-%d"                // follows indexFormat, if there are gaps or a sorted list
	sortedFormat = "-%d-%d"             // follows gapsFormat, if there is a sorted list
	blindSuffix  = ".blind"
)

// Name returns the name of the file.
func (s Segment) Name() string {
	name := fmt.Sprintf(nameFormat, uint64(s.Stream), s.Column,
		uint64(s.After.ID), uint64(s.After.Chain), uint64(s.Last.ID), uint64(s.Last.Chain))
	if s.Index != Key {
		name += fmt.Sprintf(indexFormat, uint64(s.Index), s.Records, s.Failures.Count, s.Failures.Sum, s.Summarized)
	}
	if s.Gaps > 0 || s.IsSorted() {
		name += fmt.Sprintf(gapsFormat, s.Gaps)
	}
	if s.IsSorted() {
		name += fmt.Sprintf(sortedFormat, s.Ranked, s.Width)
	}
	if s.Blind {
		return name + blindSuffix
	}
	return name
}

// Parse is the inverse of Name.
func Parse(name string) (s Segment, ok bool) {
	// Ignore the error, because the name of a key's file lacks the later parts of the format. The comparison below
	// detects a malformed name.
	_, _ = fmt.Sscanf(name, nameFormat+indexFormat+gapsFormat+sortedFormat,
		&s.Stream, &s.Column, &s.After.ID, &s.After.Chain, &s.Last.ID, &s.Last.Chain,
		&s.Index, &s.Records, &s.Failures.Count, &s.Failures.Sum, &s.Summarized, &s.Gaps, &s.Ranked, &s.Width)
	s.Blind = strings.HasSuffix(name, blindSuffix)
	sized := s.After.ID < s.Last.ID && (s.Blind || s.Last.ID-s.After.ID <= MaxEntries)
	counted := min(s.Records, s.Summarized, s.Ranked) >= 0 && max(s.Records, s.Ranked) <= min(s.Len(), MaxEntries)
	return s, s.Name() == name && sized && counted && s.Gaps <= MaxGaps && s.Width <= RankBytes
}

// First returns the first entry that s covers.
func (s Segment) First() replication.EntryID { return s.After.ID + 1 }

// Len returns how many entries s covers.
func (s Segment) Len() int { return int(s.Last.ID - s.After.ID) }

// Bytes returns about how large the file is.
func (s Segment) Bytes() uint64 {
	return uint64(s.sortedTree().blocks+blocksOf(s.records())+s.summaryBlocks()) * blockBytes
}

func (s Segment) records() int {
	if s.Index == Key && !s.Blind {
		return s.Len()
	}
	return s.Records
}

func (s Segment) summaryBlocks() int {
	_, total := s.summaryLevels()
	return blocksOf(s.summaryStart(total))
}

func blocksOf(records int) int { return (records + blockRecords - 1) / blockRecords }

// block is a block as it is stored.
type block [blockBytes]byte

func (b *block) record(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }

func (b *block) set(i int, record uint64) { binary.LittleEndian.PutUint64(b[8*i:], record) }

// checksum returns the checksum to store at the end of a block. number is the block's number in the file, and seed is
// the hash of the file's name.
func (b *block) checksum(seed uint64, number int) uint64 {
	return xxhash.Sum64(b[:8*blockRecords]) ^ (seed + uint64(number))
}
