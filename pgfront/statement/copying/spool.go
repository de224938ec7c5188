package copying

import (
	"encoding/binary"
	"errors"
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/tempfile"
)

// A COPY spools its rows, and later appends them, in chunks of at most so many bytes or rows. A larger row is a chunk by
// itself.
const (
	copyChunkBytes = 512 << 10
	copyChunkRows  = 8192
)

// copySpool keeps the rows of a COPY in a temporary file until all of them have arrived.
type copySpool struct {
	file   *tempfile.Spool
	chunks []copyChunk
	buffer []byte

	// The last chunk is written while the session parses the next one. Until await, that goroutine owns file,
	// buffer, failed and the extent of its chunk.
	writing sync.WaitGroup
	failed  error // of a write

	rows, bytes  int // of all chunks
	largestChunk int
}

// copyChunk is some entries, each behind its length. A single one has no length, so a large one need not be copied.
type copyChunk struct {
	extent *tempfile.Extent
	rows   int
}

// newCopySpool makes no file yet. The caller must close the spool.
func newCopySpool(s *session.Session) *copySpool {
	return &copySpool{file: tempfile.NewSpool(s.Temp(), s.Settings().TempFileLimit())}
}

// write adds a chunk, and keeps none of its memory. It may leave an error to the next write or read.
func (sp *copySpool) write(payloads [][]byte) error {
	if err := sp.await(); err != nil {
		return err
	}
	data := payloads[0]
	if len(payloads) > 1 {
		data = sp.buffer[:0]
		for _, p := range payloads {
			data = append(binary.AppendUvarint(data, uint64(len(p))), p...)
		}
		sp.buffer = data
	}
	for _, p := range payloads {
		sp.bytes += len(p)
	}
	chunk := copyChunk{new(tempfile.Extent), len(payloads)}
	sp.chunks = append(sp.chunks, chunk)
	sp.rows, sp.largestChunk = sp.rows+chunk.rows, max(sp.largestChunk, len(data))
	sp.writing.Go(func() {
		e, err := sp.file.Write(data)
		*chunk.extent, sp.failed = e, explainSpool(err)
	})
	if chunk.rows == 1 { // data is the caller's
		return sp.await()
	}
	return nil
}

// await returns once all chunks are in the file.
func (sp *copySpool) await() error {
	sp.writing.Wait()
	return sp.failed
}

// read returns the entries of a chunk, which the caller owns.
func (sp *copySpool) read(c copyChunk) ([][]byte, error) {
	if err := sp.await(); err != nil {
		return nil, err
	}
	data, err := sp.file.Read(*c.extent, nil)
	if err != nil || c.rows == 1 {
		return [][]byte{data}, err
	}
	payloads := make([][]byte, c.rows)
	for i := range payloads {
		size, n := binary.Uvarint(data)
		payloads[i], data = data[n:][:size:size], data[n:][size:]
	}
	return payloads, nil
}

// row returns one entry. The first has the number 0.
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

// explainSpool replaces the hint for a lack of room, which is meant for queries.
func explainSpool(err error) error {
	told, ok := errors.AsType[*pgerror.Error](err)
	if !ok || told.Code == pgerrcode.IOError {
		return err
	}
	return told.WithHint(failure.NothingAppended + "COPY keeps its rows in a temporary file until it has checked all of them. " +
		"Copy fewer rows at a time, or use walle load, which needs no such file.")
}
