package tempfile

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// RowFile is a list of rows in a File. Its last rows are in memory.
type RowFile struct {
	in     *File
	blocks []int64
	tail   []byte
	Count  int

	spilled *Spilled
}

// Add appends a row.
func (l *RowFile) Add(row []datum.Value) error {
	if l.tail == nil {
		if err := l.in.admit(); err != nil {
			return err
		}
	}
	at := len(l.tail)
	l.tail = datum.AppendRow(append(l.tail, 0, 0, 0, 0), row)
	binary.LittleEndian.PutUint32(l.tail[at:], uint32(len(l.tail)-at-4))
	l.Count++
	written := 0
	for ; len(l.tail)-written >= BlockSize; written += BlockSize {
		block, err := l.in.allocate()
		if err != nil {
			return err
		}
		l.blocks = append(l.blocks, block)
		if _, err := l.in.file.WriteAt(l.tail[written:written+BlockSize], block*BlockSize); err != nil {
			return tempError("write", err)
		}
		l.spilled.wrote(BlockSize)
	}
	if written > 0 {
		l.tail = l.tail[:copy(l.tail, l.tail[written:])]
	}
	return nil
}

// Drop gives the blocks back.
func (l *RowFile) Drop() {
	l.in.free = append(l.in.free, l.blocks...)
	l.blocks, l.tail, l.Count = nil, nil, 0
}

// Rows reads the list from its beginning. Nothing is added meanwhile.
func (l *RowFile) Rows() *RowReader { return l.RowsBetween(0, math.MaxInt64) }

// Size is how many bytes the rows take.
func (l *RowFile) Size() int64 { return int64(len(l.blocks))*BlockSize + int64(len(l.tail)) }

// RowsBetween reads the rows from one place up to another. A row's place is what Size was before it was added.
func (l *RowFile) RowsBetween(from, to int64) *RowReader { return &RowReader{of: l, at: from, end: to} }

// LastRows is Rows for the last time: to close them gives the blocks back.
func (l *RowFile) LastRows() *RowReader { return &RowReader{of: l, end: math.MaxInt64, last: true} }

// RowReader are the rows of a RowFile.
type RowReader struct {
	row     []datum.Value
	err     error
	of      *RowFile
	last    bool
	at, end int64  // of the bytes that are not in buf yet
	buf     []byte // what was read
	unread  []byte // of buf
}

func (r *RowReader) Next(context.Context) bool {
	if !r.has(4) {
		return false
	}
	size := 4 + int(binary.LittleEndian.Uint32(r.unread))
	if !r.has(size) {
		return false
	}
	r.row = datum.ReadRow(r.unread[4:size], r.row)
	r.unread = r.unread[size:]
	return true
}

// has reads on until there are n bytes. It is false at the end.
func (r *RowReader) has(n int) bool {
	if len(r.unread) >= n {
		return true
	}
	r.buf = append(r.buf[:0], r.unread...)
	for end := min(r.end, r.of.Size()); len(r.buf) < n && r.at < end; {
		block, offset, have := int(r.at/BlockSize), r.at%BlockSize, len(r.buf)
		size := int(min(BlockSize-offset, end-r.at))
		r.buf = slices.Grow(r.buf, size)[:have+size]
		if block == len(r.of.blocks) {
			copy(r.buf[have:], r.of.tail[offset:])
		} else if _, err := r.of.in.file.ReadAt(r.buf[have:], r.of.blocks[block]*BlockSize+offset); err != nil {
			r.err = tempError("read", err)
			return false
		}
		r.at += int64(size)
	}
	r.unread = r.buf
	return len(r.buf) >= n
}

func (r *RowReader) Row() []datum.Value { return r.row }
func (r *RowReader) Err() error         { return r.err }

func (r *RowReader) Close() error {
	if r.last {
		r.of.Drop()
	}
	return nil
}
