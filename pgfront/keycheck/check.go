// Package keycheck checks an unlimited number of rows in bounded memory. It finds the first row that repeats a unique
// key, or does not have its key's next version.
//
// For each key of each row it writes a record (a note) with the key's hash. The notes are divided by hash into
// partitions, which are stored in a temporary file. All notes of a key are in one partition, in the order of their
// rows, so each partition can be checked by itself.
//
// To test it: go test ./pgfront/keycheck
package keycheck

import (
	"context"
	"encoding/binary"
	"hash/maphash"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/tempfile"
)

const (
	partitions  = 256
	bufferBytes = 16 << 10 // the buffer size of each partition
	passKeys    = 1 << 17  // a partition with more keys is read several times, each time for a share of its keys

	// Bytes is about the most memory that a Check needs.
	Bytes = partitions*bufferBytes + 64*passKeys
)

// Use is one key of one row. For a unique key, Version is 1 and Stored is 0.
type Use struct {
	Row     int64
	Further int   // the number of an additional unique key of a table, or 0 for the stream's main key
	Version int64 // the version that the row gives; 0 for the next one
	Stored  int64 // the key's version in the stream. It is read only from the key's first row
}

// Conflict is a Use whose version differs from the expected one, which is in the field Next.
type Conflict struct {
	Use
	Next int64
}

// Check finds conflicts among the keys of some rows. The caller must add all keys in the order of the rows.
type Check struct {
	spool      *tempfile.Spool
	seeds      [2]maphash.Seed
	partitions [partitions]partition
	passKeys   int
}

type partition struct {
	extents []tempfile.Extent
	buffer  []byte // the notes that are not in the file yet
}

// hash identifies a key. A collision would report a false conflict, but becomes likely only with about 2^64 keys.
type hash [2]uint64

// New returns a Check that writes to the spool whatever does not fit in its buffers.
func New(spool *tempfile.Spool) *Check {
	return &Check{spool: spool, seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, passKeys: passKeys}
}

// Add notes that a row has a key.
func (c *Check) Add(key state.KeyValue, row, version, stored int64) error {
	h := hash{maphash.Comparable(c.seeds[0], key), maphash.Comparable(c.seeds[1], key)}
	p := &c.partitions[h[0]%partitions]
	p.buffer = appendNote(p.buffer, h, Use{row, key.Further, version, stored})
	if len(p.buffer) < bufferBytes-maxNoteBytes {
		return nil
	}
	e, err := c.spool.Write(p.buffer)
	p.extents, p.buffer = append(p.extents, e), p.buffer[:0]
	return err
}

// First returns the conflict with the lowest row, or nil.
func (c *Check) First(ctx context.Context) (*Conflict, error) {
	s := search{check: c, seen: make(map[hash]versions), buf: make([]byte, bufferBytes)}
	for i := range c.partitions {
		if err := s.share(ctx, &c.partitions[i], 0, 1); err != nil {
			return nil, err
		}
	}
	return s.first, nil
}

// search is one call of First.
type search struct {
	check *Check
	seen  map[hash]versions
	buf   []byte
	first *Conflict
}

type versions struct{ stored, last int64 }

// share checks the keys of a partition whose hash modulo divisor equals remainder. If there are too many of them for
// memory, it splits them in half and checks each half.
func (s *search) share(ctx context.Context, p *partition, remainder, divisor uint64) error {
	clear(s.seen)
	err := s.check.read(ctx, p, s.buf, func(h hash, u Use) {
		if h[1]%divisor != remainder || len(s.seen) > s.check.passKeys {
			return
		}
		v, ok := s.seen[h]
		if !ok {
			v = versions{u.Stored, u.Stored}
		}
		v.last++
		s.seen[h], u.Stored = v, v.stored
		if u.Version != 0 && u.Version != v.last && (s.first == nil || u.Row < s.first.Row) {
			s.first = &Conflict{u, v.last}
		}
	})
	if err != nil || len(s.seen) <= s.check.passKeys {
		return err
	}
	if err := s.share(ctx, p, remainder, 2*divisor); err != nil {
		return err
	}
	return s.share(ctx, p, remainder+divisor, 2*divisor)
}

// read visits the notes of a partition.
func (c *Check) read(ctx context.Context, p *partition, buf []byte, visit func(hash, Use)) error {
	for _, e := range p.extents {
		notes, err := c.spool.Read(e, buf)
		if err != nil {
			return err
		}
		visitNotes(notes, visit)
	}
	visitNotes(p.buffer, visit)
	turn.Step(ctx)
	return ctx.Err()
}

const maxNoteBytes = 16 + 4*binary.MaxVarintLen64

func appendNote(notes []byte, h hash, u Use) []byte {
	notes = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(notes, h[0]), h[1])
	for _, n := range [...]int64{u.Row, int64(u.Further), u.Version, u.Stored} {
		notes = binary.AppendUvarint(notes, uint64(n))
	}
	return notes
}

func visitNotes(notes []byte, visit func(hash, Use)) {
	number := func() int64 {
		n, size := binary.Uvarint(notes)
		notes = notes[size:]
		return int64(n)
	}
	for len(notes) > 0 {
		h := hash{binary.LittleEndian.Uint64(notes), binary.LittleEndian.Uint64(notes[8:])}
		notes = notes[16:]
		visit(h, Use{Row: number(), Further: int(number()), Version: number(), Stored: number()})
	}
}
