package tempfile

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/query/datum"
)

// RowFile is a list of rows in a File. Its last rows are in memory.
type RowFile struct {
	in     *File
	blocks []int64
	tail   []byte
	room   int64      // unused bytes of the last block, after freeBuffers has written a tail
	reader *RowReader // of LastRows, or nil
	Count  int

	spilled *Spilled
}

// Add appends a row. After an error the row is still in the list, but in memory.
func (l *RowFile) Add(row []datum.Value) (err error) {
	if l.tail == nil {
		l.in.buffered[l] = struct{}{}
		err = l.in.admit()
	}
	at := len(l.tail)
	l.tail = datum.AppendRow(append(l.tail, 0, 0, 0, 0), row)
	binary.LittleEndian.PutUint32(l.tail[at:], uint32(len(l.tail)-at-4))
	l.Count++
	if err != nil || len(l.tail) < BlockSize {
		return err
	}
	return l.writeTail(BlockSize - 1)
}

// writeTail writes buffered rows to the file. The parameter left is how many bytes may remain in memory.
func (l *RowFile) writeTail(left int) error {
	rest := l.tail
	defer func() { l.tail = l.tail[:copy(l.tail, rest)] }()
	for len(rest) > left {
		if l.room == 0 {
			block, err := l.in.allocate()
			if err != nil {
				return err
			}
			l.blocks, l.room = append(l.blocks, block), BlockSize
		}
		size, blockEnd := min(l.room, int64(len(rest))), (l.blocks[len(l.blocks)-1]+1)*BlockSize
		if _, err := l.in.file.WriteAt(rest[:size], blockEnd-l.room); err != nil {
			return tempError("write", err)
		}
		rest, l.room = rest[size:], l.room-size
		l.spilled.wrote(size)
		l.in.space.totals.bytes.Add(size)
	}
	return nil
}

// freeBuffers writes the tail, and drops what the reader has read ahead.
func (l *RowFile) freeBuffers() error {
	if err := l.writeTail(0); err != nil {
		return err
	}
	l.tail = nil
	if r := l.reader; r != nil {
		r.at -= int64(len(r.unread))
		r.row, r.buf, r.unread = datum.CloneRow(r.row), nil, nil
	}
	delete(l.in.buffered, l)
	return nil
}

// Drop returns the list's blocks to its File, for reuse.
func (l *RowFile) Drop() {
	l.in.free = append(l.in.free, l.blocks...)
	l.blocks, l.tail, l.room, l.Count = nil, nil, 0, 0
	delete(l.in.buffered, l)
}

// Rows reads the list from its beginning. No row may be added during the read.
func (l *RowFile) Rows() *RowReader { return l.RowsBetween(0, math.MaxInt64) }

// Size is how many bytes the rows take.
func (l *RowFile) Size() int64 { return l.written() + int64(len(l.tail)) }

func (l *RowFile) written() int64 { return int64(len(l.blocks))*BlockSize - l.room }

// RowsBetween reads the rows between two offsets. The offset of a row is the value of Size just before the row was
// added.
func (l *RowFile) RowsBetween(from, to int64) *RowReader { return &RowReader{of: l, at: from, end: to} }

// LastRows is like Rows for the final reading of the list. Closing the reader frees the list's blocks.
func (l *RowFile) LastRows() *RowReader {
	l.reader = l.Rows()
	return l.reader
}

// RowReader iterates over the rows of a RowFile.
type RowReader struct {
	row     []datum.Value
	err     error
	of      *RowFile
	at, end int64         // the range of the file that has not been read into buf yet
	buf     []byte        // what was read
	unread  []byte        // the part of buf that has not been decoded
	loan    borrowed.Loan // of the bytes that row points into
}

func (r *RowReader) Next(context.Context) bool {
	if !r.has(4) {
		return false
	}
	size := 4 + int(binary.LittleEndian.Uint32(r.unread))
	if !r.has(size) {
		return false
	}
	r.row = datum.ReadRow(r.loan.Lend(r.unread[4:size]), r.row)
	r.unread = r.unread[size:]
	return true
}

// The method has reads from the file until n unread bytes are buffered. It returns false at the end of the rows.
func (r *RowReader) has(n int) bool {
	if len(r.unread) >= n {
		return true
	}
	if r.buf == nil {
		r.of.in.buffered[r.of] = struct{}{}
	}
	r.buf = append(r.buf[:0], r.unread...)
	written := r.of.written()
	for end := min(r.end, r.of.Size()); len(r.buf) < n && r.at < end; {
		if r.at >= written {
			r.buf, r.at = append(r.buf, r.of.tail[r.at-written:end-written]...), end
			break
		}
		block, offset, have := int(r.at/BlockSize), r.at%BlockSize, len(r.buf)
		size := int(min(BlockSize-offset, end-r.at, written-r.at))
		r.buf = slices.Grow(r.buf, size)[:have+size]
		if _, err := r.of.in.file.ReadAt(r.buf[have:], r.of.blocks[block]*BlockSize+offset); err != nil {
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
	if r.of.reader == r {
		r.of.Drop()
	}
	return nil
}
