package format

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
)

// Pack is a run of consecutive entries that are stored under one key. For entries of a hundred bytes, Pebble's work
// per key is many times the work for the entry itself. So up to PackBytes of consecutive entries share one key, which
// is that of the last entry. To find an entry, seek the first key at or above its own: if the entry is stored at all,
// it is in that pack.
//
// A pack never changes. When some of its entries are deleted, the others are written again
// as a new pack: see Part.
type Pack struct {
	Last  replication.EntryID
	Count int
	Ends  []byte // the end of each entry's value in Body, 4 bytes each; nil for a single entry
	Body  []byte // the values of the entries, one after the other
}

const (
	packVersion    = 2
	packHeaderSize = 1 + 4
	// PackBytes limits the size of a pack with more than one entry. A read of one entry loads the whole pack. That
	// costs nothing extra, because Pebble would load a whole block anyway, and a block has the same size.
	PackBytes = 32 << 10
)

var errPack = errors.New("the value of a pack is malformed")

// IsConsecutive reports whether ascending entries have no hole.
func IsConsecutive(entries []replication.Entry) bool {
	n := len(entries)
	return n == 0 || entries[n-1].ID-entries[0].ID == replication.EntryID(n-1)
}

// PackSize returns the size of a pack with count entries whose values take the given number of bytes in total.
func PackSize(count, bytes int) int {
	if count == 1 {
		return bytes
	}
	return packHeaderSize + 4*count + bytes
}

// EncodePack writes the value of consecutive entries into dst, which must have PackSize
// bytes. A single entry is written without a pack's header.
func EncodePack(dst []byte, entries []replication.Entry) {
	if len(entries) == 1 {
		encodeEntry(dst, &entries[0])
		return
	}
	dst[0] = packVersion
	binary.LittleEndian.PutUint32(dst[1:], uint32(len(entries)))
	ends, body, end := dst[packHeaderSize:], dst[packHeaderSize+4*len(entries):], 0
	for i := range entries {
		e, start := &entries[i], end
		end += EntryValueSize(e)
		encodeEntry(body[start:end], e)
		binary.LittleEndian.PutUint32(ends[4*i:], uint32(end))
	}
}

// DecodePack decodes the value at the key of entry last. The result points into value.
func DecodePack(last replication.EntryID, value []byte) (Pack, error) {
	if len(value) == 0 || value[0] != packVersion {
		return Pack{Last: last, Count: 1, Body: value}, nil // DecodeEntry reports errors in it
	}
	if len(value) < packHeaderSize {
		return Pack{}, errPack
	}
	count := uint64(binary.LittleEndian.Uint32(value[1:]))
	value = value[packHeaderSize:]
	if count < 2 || count > uint64(len(value))/4 || count > uint64(last) {
		return Pack{}, fmt.Errorf("%w: %d entries up to %d in %d bytes", errPack, count, last, len(value))
	}
	p := Pack{Last: last, Count: int(count), Ends: value[:4*count], Body: value[4*count:]}
	if p.End(p.Count-1) != len(p.Body) {
		return Pack{}, errPack
	}
	return p, nil
}

func (p *Pack) First() replication.EntryID { return p.Last - replication.EntryID(p.Count-1) }

// Has reports whether entry id is in the pack.
func (p *Pack) Has(id replication.EntryID) bool {
	return p.Count > 0 && p.First() <= id && id <= p.Last
}

// End returns the end of the i-th entry's value; 0 for i = -1.
func (p *Pack) End(i int) int {
	if i < 0 {
		return 0
	}
	return int(binary.LittleEndian.Uint32(p.Ends[4*i:]))
}

// Values returns the concatenated values of the entries from..to, which must be in the pack. start is the offset of
// the first value in Body.
func (p *Pack) Values(from, to replication.EntryID) (values []byte, start int, err error) {
	if p.Ends == nil {
		return p.Body, 0, nil
	}
	start, end := p.End(int(from-p.First())-1), p.End(int(to-p.First()))
	if start > end || end > len(p.Body) {
		return nil, 0, errPack
	}
	return p.Body[start:end], start, nil
}

// Remainder is the part of a pack that is kept. Value is empty if the pack could not be read.
type Remainder struct {
	Last  replication.EntryID
	Value []byte
}

// Part returns the entries from..to of the pack as a value of its own.
func (p *Pack) Part(from, to replication.EntryID) Remainder {
	values, start, err := p.Values(from, to)
	if err != nil {
		return Remainder{Last: to}
	}
	if from == to {
		return Remainder{to, bytes.Clone(values)}
	}
	count, skipped := int(to-from+1), int(from-p.First())
	out := make([]byte, 0, PackSize(count, len(values)))
	out = binary.LittleEndian.AppendUint32(append(out, packVersion), uint32(count))
	for i := range count {
		out = binary.LittleEndian.AppendUint32(out, uint32(p.End(skipped+i)-start))
	}
	return Remainder{to, append(out, values...)}
}

// Hash covers the ids, the bounds and the values of the pack's entries.
func (p *Pack) Hash() uint64 {
	var parts [24]byte
	binary.LittleEndian.PutUint64(parts[0:], uint64(p.Last))
	binary.LittleEndian.PutUint64(parts[8:], xxhash.Sum64(p.Ends))
	binary.LittleEndian.PutUint64(parts[16:], xxhash.Sum64(p.Body))
	return xxhash.Sum64(parts[:])
}
