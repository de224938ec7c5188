package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/walle-log/walle/tools/fuzztest"
)

const size SegmentSize = 4 * PageSize

// sample writes records of these lengths, a byte at a time. One without data closes its segment.
func sample(lengths ...int) (log []byte, ends []Position) {
	log = make([]byte, size)
	previous := 0
	for _, length := range lengths {
		record := bytes.Repeat([]byte{1}, length)
		binary.NativeEndian.PutUint32(record, uint32(length))
		binary.NativeEndian.PutUint64(record[8:], uint64(previous))
		align := 8
		if length == recordHeader {
			record[16], record[17], align = infoSwitch, 0, int(size)
		}
		sum := crc32.Checksum(slices.Concat(record[recordHeader:], record[:20]), crc32.MakeTable(crc32.Castagnoli))
		binary.NativeEndian.PutUint32(record[20:], sum)
		for i, b := range record {
			if at := Position(len(log)); at%PageSize == 0 {
				log = append(log, make([]byte, size.SkipHeader(at)-at)...)
				binary.NativeEndian.PutUint64(log[at+8:], uint64(at))
			}
			if i == 0 {
				previous = len(log)
			}
			log = append(log, b)
		}
		ends = append(ends, Position(len(log)+7)&^7)
		log = append(log, make([]byte, -len(log)&(align-1))...)
	}
	return append(log, make([]byte, PageSize)...), ends
}

// Scan must end after the last record that is whole, across pages and segments.
func TestScan(t *testing.T) {
	log, ends := sample(8152, 8160, 33, 50000, recordHeader, 100) // they fill a page, split a header, span a segment
	scans := func(what string, log []byte, want Position) {
		if got, err := Scan(bytes.NewReader(log), size, Position(size)); got.End != want || err != nil {
			t.Errorf("%s: got %v, %v, want %v", what, got, err, want)
		}
	}
	damaged := func(at Position) []byte {
		log := slices.Clone(log)
		log[at] ^= 1
		return log
	}
	scans("whole", log, ends[5])
	scans("a missing segment", log[:2*size], ends[2])
	scans("a recycled page", damaged(2*Position(size)+10), ends[2])
	for i, before := range append([]Position{0}, ends[:5]...) {
		scans("a damaged record", damaged(ends[i]-8), before)
	}
}

// Histories and names must be PostgreSQL's.
func TestHistory(t *testing.T) {
	h, err := ParseHistory(5, []byte("# comment\n1\t0/A0\treason\n\n3\t1/000000B0\tanother one\n"))
	if want := (History{{1, 0}, {3, 0xA0}, {5, 0x1000000B0}}); err != nil || !slices.Equal(h, want) {
		t.Fatalf("got %v, %v", h, err)
	}
	for timeline, want := range map[Timeline]History{5: h, 3: h[:2], 4: {{4, 0}}} {
		if got, _ := ParseHistory(timeline, h.File(timeline)); !slices.Equal(got, want) {
			t.Errorf("the file of %d has %v", timeline, got)
		}
	}
	if h.At(0x9F) != 1 || h.At(0xA0) != 3 {
		t.Error("a timeline does not begin at its fork")
	}
	if got := SegmentSize(16<<20).File(10, 0x16B374D848); got != "0000000A00000016000000B3" {
		t.Errorf("got %s", got)
	}
}

// Damage must never make Scan fail, or end inside a record.
func FuzzScan(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add([]byte{0xFF, 0xFF, 0xFF, 0xFF})
	log, ends := sample(100, 9000)
	f.Fuzz(func(t *testing.T, damage []byte) {
		log := slices.Clone(log)
		copy(log[ends[0]:], damage)
		if end, err := Scan(bytes.NewReader(log), size, Position(size)); err != nil || !slices.Contains(ends, end.End) {
			t.Errorf("got %v, %v", end, err)
		}
	})
}
