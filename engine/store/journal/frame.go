package journal

import (
	"encoding/binary"
	"hash/crc32"
)

// A frame holds the records of one sync, and is filled up to whole pages with zeros. Numbers are little endian.
//
//	0          4      8         16           24             32
//	| checksum | size | journal | segment    | first record | size 4 | record | size 4 | record …
//
// size includes the header. The checksum is the CRC-32C of the bytes from 4 up to size.
const (
	headerSize = 32
	lengthSize = 4
	pageSize   = 4 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Start is the beginning of a segment, or of a frame in it.
type Start struct {
	Journal uint64 // random, and never shown to users: see J3
	Segment uint64
	Record  uint64 // the number of the first record
}

// finishFrame fills in the header of a frame that has its records, and pads it.
func finishFrame(frame []byte, at Start) []byte {
	binary.LittleEndian.PutUint32(frame[4:], uint32(len(frame)))
	binary.LittleEndian.PutUint64(frame[8:], at.Journal)
	binary.LittleEndian.PutUint64(frame[16:], at.Segment)
	binary.LittleEndian.PutUint64(frame[24:], at.Record)
	binary.LittleEndian.PutUint32(frame, crc32.Checksum(frame[4:], castagnoli))
	return append(frame, make([]byte, padded(len(frame))-len(frame))...)
}

func padded(size int) int { return (size + pageSize - 1) / pageSize * pageSize }

// decodeHeader returns the fields of a frame's header. They may be garbage until isIntact has checked the frame.
func decodeHeader(header []byte) (at Start, size int) {
	return Start{
		Journal: binary.LittleEndian.Uint64(header[8:]),
		Segment: binary.LittleEndian.Uint64(header[16:]),
		Record:  binary.LittleEndian.Uint64(header[24:]),
	}, int(binary.LittleEndian.Uint32(header[4:]))
}

func isIntact(frame []byte) bool {
	return binary.LittleEndian.Uint32(frame) == crc32.Checksum(frame[4:], castagnoli)
}

// cutRecord splits the first record from the records of a frame.
func cutRecord(records []byte) (first, rest []byte, ok bool) {
	if len(records) < lengthSize {
		return nil, nil, false
	}
	size, records := uint64(binary.LittleEndian.Uint32(records)), records[lengthSize:]
	if size > uint64(len(records)) {
		return nil, nil, false
	}
	return records[:size], records[size:], true
}
