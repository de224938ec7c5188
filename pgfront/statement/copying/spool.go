package copying

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/idle"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/tempfile"
)

// A COPY spools its rows in chunks, and later appends them in the same chunks. These constants limit the bytes and the
// rows of a chunk. A row that exceeds the limit of bytes is a chunk by itself.
const (
	copyChunkBytes = 512 << 10
	copyChunkRows  = 8192
)

// copySpool keeps the rows of a COPY in a temporary file until all of them have arrived.
type copySpool struct {
	file   *tempfile.Spool
	chunks []copyChunk
	buffer idle.Buffer[[]byte]

	// A background goroutine writes the last part while the session parses the next one. Until await returns, that
	// goroutine owns the fields file, buffer and failed, and the extent of the part that it writes.
	writing sync.WaitGroup
	failed  error // the error of a write

	rows, bytes  int // the totals of all chunks
	largestChunk int
}

// copyChunk is the rows of one append. It has several parts if the COPY has written rows early, to save memory.
type copyChunk struct {
	parts       []*copyPart
	rows, bytes int
}

// copyPart is a run of entries in the file, each prefixed with its length. A part with a single entry has no prefix,
// so that a large entry need not be copied.
type copyPart struct {
	extent tempfile.Extent
	rows   int
}

// newCopySpool returns an empty spool, which has no file yet. The caller must close it.
func newCopySpool(s *session.Session) *copySpool {
	return &copySpool{file: tempfile.NewSpool(s.Temp(), s.Settings().TempFileLimit())}
}

// write adds up to one chunk of rows, and keeps no reference to their memory. It writes several rows in the background,
// so an error may be returned only by the next write or read. A single row is written at once.
func (sp *copySpool) write(payloads [][]byte) error {
	if err := sp.await(); err != nil {
		return err
	}
	bytes := 0
	for _, p := range payloads {
		bytes += len(p)
	}
	part := sp.addPart(len(payloads), bytes)
	if part.rows == 1 {
		sp.writePart(part, payloads[0])
		return sp.failed
	}
	var data []byte
	sp.buffer.Take(&data)
	data = slices.Grow(data[:0], bytes+binary.MaxVarintLen16*len(payloads))
	for _, p := range payloads {
		data = append(binary.AppendUvarint(data, uint64(len(p))), p...)
	}
	sp.writing.Go(func() {
		sp.writePart(part, data)
		sp.buffer.Put(&data)
	})
	return nil
}

// addPart adds a part to the last chunk if it fits there, and otherwise to a new one.
func (sp *copySpool) addPart(rows, bytes int) *copyPart {
	last := len(sp.chunks) - 1
	if last < 0 || sp.chunks[last].rows+rows > copyChunkRows || sp.chunks[last].bytes+bytes > copyChunkBytes {
		sp.chunks, last = append(sp.chunks, copyChunk{}), last+1
	}
	chunk, part := &sp.chunks[last], &copyPart{rows: rows}
	chunk.parts, chunk.rows, chunk.bytes = append(chunk.parts, part), chunk.rows+rows, chunk.bytes+bytes
	sp.rows, sp.bytes = sp.rows+rows, sp.bytes+bytes
	sp.largestChunk = max(sp.largestChunk, chunk.bytes+binary.MaxVarintLen16*chunk.rows)
	return part
}

func (sp *copySpool) writePart(part *copyPart, data []byte) {
	extent, err := sp.file.Write(data)
	part.extent, sp.failed = extent, explainSpool(err)
}

// await returns once all chunks are in the file.
func (sp *copySpool) await() error {
	sp.writing.Wait()
	return sp.failed
}

// hasRoom reports whether another chunk would stay well within the limits of temporary files.
func (sp *copySpool) hasRoom() bool { return sp.await() == nil && sp.file.HasRoom(copyChunkBytes) }

// read returns the entries of a chunk, which the caller owns.
func (sp *copySpool) read(c copyChunk) ([][]byte, error) {
	if err := sp.await(); err != nil {
		return nil, err
	}
	payloads := make([][]byte, 0, c.rows)
	for _, part := range c.parts {
		data, err := sp.file.Read(part.extent, nil)
		if err != nil {
			return nil, err
		}
		if part.rows == 1 {
			payloads = append(payloads, data)
			continue
		}
		for range part.rows {
			size, n := binary.Uvarint(data)
			payloads, data = append(payloads, data[n:][:size:size]), data[n:][size:]
		}
	}
	return payloads, nil
}

// row returns the entry with the number n, counted from 0.
func (sp *copySpool) row(n int) ([]byte, error) {
	chunks := sp.chunks
	for ; n >= chunks[0].rows; chunks = chunks[1:] {
		n -= chunks[0].rows
	}
	payloads, err := sp.read(chunks[0])
	if err != nil {
		return nil, err
	}
	return payloads[n], nil
}

func (sp *copySpool) fitsGroup() bool {
	return sp.rows <= session.MaxGroupRows && sp.bytes <= session.MaxGroupBytes
}

func (sp *copySpool) close() {
	sp.writing.Wait()
	_ = sp.file.Close() // nothing depends on its content any more
}

// explainSpool replaces the hint of an out-of-space error, which is written for queries, with one for COPY.
func explainSpool(err error) error {
	told, ok := errors.AsType[*pgerror.Error](err)
	if !ok || told.Code == pgerrcode.IOError {
		return err
	}
	return told.WithHint(failure.NothingAppended + "COPY keeps its rows in a temporary file until it has checked all of them. " +
		"Copy fewer rows at a time, or use walle load, which needs no such file.")
}
