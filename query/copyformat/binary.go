package copyformat

import (
	"bytes"
	"encoding/binary"
)

// signature begins a COPY in binary format. It is followed by four bytes of flags, four bytes with the length of a
// header extension, and the extension itself.
const signature = "PGCOPY\n\xff\r\n\x00"

const (
	// BinaryHeader comes before the rows of the binary format: no flags, no extension.
	BinaryHeader = signature + "\x00\x00\x00\x00\x00\x00\x00\x00"
	// BinaryTrailer comes after the rows of the binary format.
	BinaryTrailer = "\xff\xff"
)

// binaryReader reads COPY's binary format.
type binaryReader struct {
	columns   []string
	place     *Place
	started   bool // the header was read
	extension int  // the bytes of the header extension that remain to be skipped
	begun     bool // a row has begun, but is not complete yet
	ended     bool // the trailer was read
	fields    [][]byte
}

func (b *binaryReader) Row(buf []byte, last bool) ([][]byte, int, error) {
	switch {
	case !b.started:
		n, err := b.start(buf, last)
		return nil, n, err
	case b.extension > 0:
		if last && len(buf) == 0 {
			return nil, 0, badCopy("invalid COPY file header (wrong length)")
		}
		n := min(len(buf), b.extension)
		b.extension -= n
		return nil, n, nil
	case b.ended && len(buf) > 0:
		return nil, 0, badCopy("received copy data after EOF marker")
	case b.ended:
		return nil, 0, nil
	}
	if !b.begun {
		b.begun = true
		b.place.begin()
	}
	if len(buf) < 2 {
		return nil, 0, nil // a missing trailer is not an error: pgx sends none
	}
	count := int(int16(binary.BigEndian.Uint16(buf)))
	switch count {
	case -1:
		b.ended = true
		return nil, 2, nil
	case len(b.columns):
		return b.read(buf, last)
	}
	return nil, 0, badCopy("row field count is %d, expected %d", count, len(b.columns))
}

// start reads the header.
func (b *binaryReader) start(buf []byte, last bool) (int, error) {
	const flagsAt, lengthAt, size = len(signature), len(signature) + 4, len(signature) + 8
	if len(buf) < size && !last {
		return 0, nil
	}
	if !bytes.HasPrefix(buf, []byte(signature)) {
		return 0, badCopy("COPY file signature not recognized")
	}
	if len(buf) < lengthAt {
		return 0, badCopy("invalid COPY file header (missing flags)")
	}
	switch critical := binary.BigEndian.Uint16(buf[flagsAt:]); {
	case critical&1 != 0:
		return 0, badCopy("invalid COPY file header (WITH OIDS)")
	case critical != 0:
		return 0, badCopy("unrecognized critical flags in COPY file header")
	}
	if len(buf) < size || int32(binary.BigEndian.Uint32(buf[lengthAt:])) < 0 {
		return 0, badCopy("invalid COPY file header (missing length)")
	}
	b.started, b.extension = true, int(binary.BigEndian.Uint32(buf[lengthAt:]))
	return size, nil
}

// read reads the fields of a row. Each field is a length, which is -1 for null, followed by that many bytes.
func (b *binaryReader) read(buf []byte, last bool) ([][]byte, int, error) {
	b.fields = b.fields[:0]
	at := 2
	for _, column := range b.columns {
		b.place.Column = column
		if len(buf) < at+4 {
			return b.short(last)
		}
		size := int(int32(binary.BigEndian.Uint32(buf[at:])))
		at += 4
		switch {
		case size == -1:
			b.fields = append(b.fields, nil)
			continue
		case size < 0:
			return nil, 0, badCopy("invalid field size")
		case size > MaxRow:
			return nil, 0, ErrLongRow
		case len(buf) < at+size:
			return b.short(last)
		}
		b.fields = append(b.fields, buf[at:at+size:at+size])
		at += size
	}
	b.begun, b.place.Column = false, ""
	return b.fields, at, nil
}

// short handles an incomplete row. That is an error only if no more input follows.
func (b *binaryReader) short(last bool) ([][]byte, int, error) {
	if last {
		return nil, 0, badCopy("unexpected EOF in COPY data")
	}
	return nil, 0, nil
}

func (b *binaryReader) FreeBuffers() { b.fields = nil }
