package wal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// The WAL is a sequence of pages. Records are aligned to 8 bytes, and continue after the next page's header.
//
//	page:    magic 2 | flags 2 | timeline 4 | position 8 | remaining length 4 | 4 | 16 more in a segment's first page
//	record:  length 4 | transaction 4 | previous record 8 | info 1 | resource manager 1 | 2 | CRC-32C 4 | data
const (
	PageSize = 8192

	shortPageHeader = 24
	longPageHeader  = 40
	recordHeader    = 24

	// Info values of resource manager 0 (XLOG):
	infoShutdown = 0x00 // the checkpoint of a shutdown, or at the end of a crash recovery
	infoSwitch   = 0x40 // the rest of the segment is unused

	infoCommit, infoCommitPrepared = 0x00, 0x30 // info values of resource manager 1 (transactions)
)

// header is the beginning of a record.
type header []byte

func (h header) previous() Position       { return Position(binary.NativeEndian.Uint64(h[8:])) }
func (h header) isControl(info byte) bool { return h[17] == 0 && h[16]&0xF0 == info }

func (h header) isCommit() bool {
	kind := h[16] & 0x70
	return h[17] == 1 && (kind == infoCommit || kind == infoCommitPrepared)
}

// SkipHeader returns p, or the end of the page's header if a page begins at p.
func (s SegmentSize) SkipHeader(p Position) Position {
	switch {
	case p == s.Start(p):
		return p + longPageHeader
	case p%PageSize == 0:
		return p + shortPageHeader
	}
	return p
}

// RecordEnd returns the aligned end of a record that begins at p.
func (s SegmentSize) RecordEnd(p Position, length uint32) Position {
	for left := Position(length); left > 0; {
		p = s.SkipHeader(p)
		n := min(left, PageSize-p%PageSize)
		p, left = p+n, left-n
	}
	return (p + 7) &^ 7
}

// Extent is the result of a scan. A position is zero if there is no such record.
type Extent struct {
	End        Position // the end of the last intact record, which is how far PostgreSQL would replay
	Last       Position // where that record begins
	LastCommit Position // the end of the last commit record
}

// Scan follows the records from the record at the given position. The offsets in the reader source are positions in
// the WAL, and io.EOF means that WAL is missing.
func Scan(source io.ReaderAt, size SegmentSize, start Position) (Extent, error) {
	s := &scanner{source: source, size: size, at: start, table: crc32.MakeTable(crc32.Castagnoli)}
	for {
		err := s.record()
		if errors.Is(err, io.EOF) {
			return s.found, nil
		}
		if err != nil {
			return Extent{}, err
		}
	}
}

type scanner struct {
	source   io.ReaderAt
	size     SegmentSize
	table    *crc32.Table
	at       Position
	previous Position // where the last record begins
	loaded   Position // where page begins
	page     [PageSize]byte
	found    Extent
}

// record reads and checks one record. It fails with io.EOF unless the record is intact.
func (s *scanner) record() error {
	start := s.size.SkipHeader(s.at)
	header, err := s.header()
	if err != nil {
		return err
	}
	length, previous := binary.NativeEndian.Uint32(header), header.previous()
	if length < recordHeader || s.previous != 0 && previous != s.previous {
		return io.EOF
	}
	var sum uint32
	if err := s.read(Position(length-recordHeader), func(b []byte) { sum = crc32.Update(sum, s.table, b) }); err != nil {
		return err
	}
	if crc32.Update(sum, s.table, header[:20]) != binary.NativeEndian.Uint32(header[20:]) {
		return io.EOF
	}
	end := s.size.RecordEnd(start, length)
	s.previous, s.at = start, end
	if header.isControl(infoSwitch) {
		s.at = s.size.RoundUp(end)
	}
	if header.isCommit() {
		s.found.LastCommit = end
	}
	s.found.Last, s.found.End = start, end
	return nil
}

func (s *scanner) header() (header, error) {
	h := make(header, 0, recordHeader)
	err := s.read(recordHeader, func(b []byte) { h = append(h, b...) })
	return h, err
}

// read passes the next bytes to visit, without the headers of pages.
func (s *scanner) read(left Position, visit func([]byte)) error {
	for left > 0 {
		s.at = s.size.SkipHeader(s.at)
		offset := s.at % PageSize
		if page := s.at - offset; page != s.loaded {
			if _, err := s.source.ReadAt(s.page[:], int64(page)); err != nil {
				return err
			}
			if Position(binary.NativeEndian.Uint64(s.page[8:])) != page { // left over in a recycled file
				return io.EOF
			}
			s.loaded = page
		}
		n := min(left, PageSize-offset)
		visit(s.page[offset : offset+n])
		s.at, left = s.at+n, left-n
	}
	return nil
}
