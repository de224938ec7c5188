package object

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

// Index ends an object. Its bytes are those of the Header and the Frames, field by field, 8 bytes each, big endian.
type Index struct {
	Header
	Frames []Frame
}

// Header says where an object belongs.
type Header struct {
	Magic     uint64
	Stream    replication.StreamID
	Recovered uint64 // as in Name
	Prev      uint64 // as in Name
	Before    Mark   // the entry before the object's first entry
}

// Mark is an entry without its content.
type Mark struct {
	replication.Position
	AppendedAt int64
}

// Frame describes a run of entries. It is compressed with zstd unless Length equals Raw. Each entry is
//
//	| 2 × length of data + 1 if it ends a group | term − previous | time − previous | data |
//
// as a uvarint and two varints. The previous term and time begin as 0. Checksums and chains are not stored: the reader
// computes them.
type Frame struct {
	Range
	Raw  int64  // its length before compression
	Sum  uint64 // the checksum of the stored bytes
	Last Mark
}

const (
	magic      = 0x57414c4c45415231 // WALLEAR1
	headerSize = 7 * 8
	frameSize  = 7 * 8
)

var errChecksum = errors.New("it does not match its checksum")

// ReadIndex decodes the bytes at n.Index.
func ReadIndex(n Name, data []byte) (*Index, error) {
	if int64(len(data)) != n.Index().Length {
		return nil, errors.New("it is cut off")
	}
	if xxhash.Sum64(data) != n.Sum {
		return nil, errChecksum
	}
	x := &Index{Frames: make([]Frame, n.Frames)}
	d := codec.NewDecoder(data)
	d.BigEndian(&x.Header)
	d.BigEndian(x.Frames)
	if d.Finish() != nil || x.Magic != magic || !x.describes(n) {
		return nil, errors.New("its index does not match its name")
	}
	return x, nil
}

func (x *Index) describes(n Name) bool {
	var offset int64
	for i, f := range x.Frames {
		if f.Offset != offset || f.Length <= 0 || f.Length > f.Raw || f.Raw > maxBytes || f.Last.ID <= x.before(i).ID {
			return false
		}
		offset += f.Length
	}
	last := Mark{replication.Position{ID: n.Last, Chain: n.Chain}, n.Until}
	return offset == n.Index().Offset && x.Before.ID+1 == n.First && x.Before.Chain == n.Base &&
		x.before(len(x.Frames)) == last && x.Prev == n.Prev
}

func (x *Index) appendTo(b []byte) []byte {
	b, _ = binary.Append(b, binary.BigEndian, x.Header) // it fails only for types without a fixed size
	b, _ = binary.Append(b, binary.BigEndian, x.Frames)
	return b
}

// before returns the entry before a frame.
func (x *Index) before(frame int) Mark {
	if frame == 0 {
		return x.Before
	}
	return x.Frames[frame-1].Last
}

// Span returns the entries of a frame.
func (x *Index) Span(frame int) Span { return Span{x.before(frame).ID + 1, x.Frames[frame].Last.ID} }

// Find returns the frame with an entry of the object.
func (x *Index) Find(id replication.EntryID) int {
	return sort.Search(len(x.Frames), func(i int) bool { return x.Frames[i].Last.ID >= id })
}

// decompressor has no state between calls. With these options NewReader cannot fail.
var decompressor, _ = zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true))

// Entries decodes the stored bytes of a frame, and checks their chain. The entries are built in buffer, which may be
// nil, and they may point into data.
func (x *Index) Entries(frame int, data []byte, buffer []replication.Entry) (entries []replication.Entry, err error) {
	f, at := x.Frames[frame], x.before(frame).Position
	if xxhash.Sum64(data) != f.Sum {
		return nil, errChecksum
	}
	if f.Length != f.Raw {
		if data, err = decompressor.DecodeAll(data, make([]byte, 0, f.Raw)); err != nil {
			return nil, fmt.Errorf("it cannot be decompressed: %w", err)
		}
	}
	entries = buffer[:0]
	if buffer == nil {
		entries = make([]replication.Entry, 0, min(uint64(f.Last.ID-at.ID), uint64(len(data))))
	}
	var e replication.Entry
	d := codec.NewDecoder(data)
	for d.More() {
		head := d.Uvarint()
		e.ID, e.GroupEnd = at.ID+1, head&1 == 1
		e.Term += replication.Term(d.Varint())
		e.AppendedAt += d.Varint()
		e.Data = d.Next(int(head >> 1))
		e.Seal(at.Chain)
		entries, at = append(entries, e), e.Position()
	}
	if d.Err() != nil || (Mark{at, e.AppendedAt}) != f.Last {
		return nil, errors.New("its entries do not match their chain checksum")
	}
	return entries, nil
}

// Decode checks a whole object, and passes its entries to the function use, one frame at a time. The entries are valid
// only during that call.
func Decode(n Name, data []byte, use func([]replication.Entry) error) (*Index, error) {
	if int64(len(data)) != n.Size {
		return nil, fmt.Errorf("it has %d bytes instead of %d", len(data), n.Size)
	}
	x, err := ReadIndex(n, n.Index().Of(data))
	if err != nil {
		return nil, err
	}
	var entries []replication.Entry
	for i, f := range x.Frames {
		if entries, err = x.Entries(i, f.Of(data), entries); err != nil {
			return nil, err
		}
		if err := use(entries); err != nil {
			return nil, err
		}
	}
	return x, nil
}
