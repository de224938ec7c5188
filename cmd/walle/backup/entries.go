package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// A file of entries is compressed by zstd. Numbers are little endian:
//
//	0       8            16           24
//	| magic | id before  | chain before | entries …
//
//	0        4       5      13         21      29
//	| length | flags | term | appended | chain | data …        an entry
//	           bit 0: the last of its group
const (
	entriesMagic = "WALLEBK1"
	entrySize    = 29
	// fileBytes is the minimum size of a file's entries. A file is smaller only if it is the last one of a run, or the
	// last one of a period of object.MaxPeriod.
	fileBytes = 64 << 20
)

// entriesWriter makes a file in memory.
type entriesWriter struct {
	buf    bytes.Buffer
	zip    *zstd.Encoder
	size   int // before the compression
	before position
	last   position
	period object.Period
}

func newCompressor() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
}

// newEntriesWriter begins a file. The writer uses the given encoder until its method finish is called.
func newEntriesWriter(zip *zstd.Encoder, before position) (*entriesWriter, error) {
	w := &entriesWriter{zip: zip, before: before, last: before}
	zip.Reset(&w.buf)
	head := binary.LittleEndian.AppendUint64([]byte(entriesMagic), uint64(before.ID))
	_, err := w.zip.Write(binary.LittleEndian.AppendUint64(head, uint64(before.Chain)))
	return w, err
}

func (w *entriesWriter) add(e *replication.Entry) error {
	var head [entrySize]byte
	binary.LittleEndian.PutUint32(head[0:], uint32(len(e.Data)))
	if e.GroupEnd {
		head[4] = 1
	}
	binary.LittleEndian.PutUint64(head[5:], uint64(e.Term))
	binary.LittleEndian.PutUint64(head[13:], uint64(e.AppendedAt))
	binary.LittleEndian.PutUint64(head[21:], uint64(e.Chain))
	_, err := w.zip.Write(head[:])
	if err == nil {
		_, err = w.zip.Write(e.Data)
	}
	w.last = positionOf(e)
	w.period.Add(e)
	w.size += entrySize + len(e.Data)
	return err
}

// finish returns the content of the file.
func (w *entriesWriter) finish() ([]byte, error) {
	err := w.zip.Close()
	return w.buf.Bytes(), err
}

// entriesReader reads a file of entries. It verifies each entry's checksum, and that the entry follows the previous
// one.
type entriesReader struct {
	zip  *zstd.Decoder
	last position
}

// openEntries begins to read the content of a file.
func openEntries(data []byte) (*entriesReader, error) {
	zip, err := zstd.NewReader(bytes.NewReader(data), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	r := &entriesReader{zip: zip}
	var head [24]byte
	if _, err = io.ReadFull(zip, head[:]); err != nil {
		err = cut(err)
	} else if string(head[:8]) != entriesMagic {
		err = errors.New("it is not a file of entries")
	}
	if err != nil {
		zip.Close()
		return nil, err
	}
	r.last.ID = replication.EntryID(binary.LittleEndian.Uint64(head[8:]))
	r.last.Chain = replication.Chain(binary.LittleEndian.Uint64(head[16:]))
	return r, nil
}

// next returns io.EOF after the last entry.
func (r *entriesReader) next() (*replication.Entry, error) {
	var head [entrySize]byte
	if _, err := io.ReadFull(r.zip, head[:]); err != nil {
		if err == io.EOF {
			return nil, err
		}
		return nil, cut(err)
	}
	e := &replication.Entry{
		ID: r.last.ID + 1, GroupEnd: head[4] != 0,
		Term:       replication.Term(binary.LittleEndian.Uint64(head[5:])),
		AppendedAt: int64(binary.LittleEndian.Uint64(head[13:])),
	}
	length := binary.LittleEndian.Uint32(head[0:])
	if length > maxEntry {
		return nil, errors.New("its length is damaged")
	}
	e.Data = make([]byte, length)
	if _, err := io.ReadFull(r.zip, e.Data); err != nil {
		return nil, cut(err)
	}
	e.Seal(r.last.Chain)
	if uint64(e.Chain) != binary.LittleEndian.Uint64(head[21:]) {
		return nil, errors.New("it does not match its checksum")
	}
	r.last = positionOf(e)
	return e, nil
}

// maxEntry is larger than any valid entry.
const maxEntry = 64 << 20

func (r *entriesReader) close() { r.zip.Close() }

// cut returns the error for a file that cannot be read to its end: it is either truncated or fails to decompress.
func cut(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the file ends too early")
	}
	return fmt.Errorf("cannot decompress: %w", err)
}
