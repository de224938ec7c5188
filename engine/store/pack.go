package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/walle-log/walle/replication"
)

// pack is the content of one key: consecutive entries. For entries of a hundred bytes,
// Pebble's work for each key is many times the work for the entry itself. So consecutive
// entries share a key, up to packBytes. It is the key of the last of them. So
// the first key at or above an entry's own is that of its pack, if the entry is stored at
// all.
//
// A pack never changes. When some of its entries are deleted, the others are written again
// as a new pack: see erase.
type pack struct {
	last  replication.EntryID
	count int
	ends  []byte // the end of each entry's value in body, 4 bytes each; nil for a single entry
	body  []byte // the values of the entries, one after the other
}

const (
	packVersion    = 2
	packHeaderSize = 1 + 4
	// packBytes limits the size of a pack with more than one entry. A read of one entry
	// loads the whole pack, as it loads a whole block of a table, which has the same size.
	packBytes = 32 << 10
)

var errPack = errors.New("the value of a pack is malformed")

// isConsecutive reports whether ascending entries have no hole.
func isConsecutive(entries []replication.Entry) bool {
	n := len(entries)
	return n == 0 || entries[n-1].ID-entries[0].ID == replication.EntryID(n-1)
}

// packSize returns the size of a pack with count entries, whose values have so many bytes
// together.
func packSize(count, bytes int) int {
	if count == 1 {
		return bytes
	}
	return packHeaderSize + 4*count + bytes
}

// encodePack writes the value of consecutive entries into dst, which must have packSize
// bytes. A single entry is written without a pack's header.
func encodePack(dst []byte, entries []replication.Entry) {
	if len(entries) == 1 {
		encodeEntry(dst, &entries[0])
		return
	}
	dst[0] = packVersion
	binary.LittleEndian.PutUint32(dst[1:], uint32(len(entries)))
	ends, body, end := dst[packHeaderSize:], dst[packHeaderSize+4*len(entries):], 0
	for i := range entries {
		e, start := &entries[i], end
		end += entryValueSize(e)
		encodeEntry(body[start:end], e)
		binary.LittleEndian.PutUint32(ends[4*i:], uint32(end))
	}
}

// decodePack decodes the value at the key of entry last. The result points into value.
func decodePack(last replication.EntryID, value []byte) (pack, error) {
	if len(value) == 0 || value[0] != packVersion {
		return pack{last: last, count: 1, body: value}, nil // decodeEntry reports errors in it
	}
	if len(value) < packHeaderSize {
		return pack{}, errPack
	}
	count := uint64(binary.LittleEndian.Uint32(value[1:]))
	value = value[packHeaderSize:]
	if count < 2 || count > uint64(len(value))/4 || count > uint64(last) {
		return pack{}, fmt.Errorf("%w: %d entries up to %d in %d bytes", errPack, count, last, len(value))
	}
	p := pack{last: last, count: int(count), ends: value[:4*count], body: value[4*count:]}
	if p.end(p.count-1) != len(p.body) {
		return pack{}, errPack
	}
	return p, nil
}

func (p *pack) first() replication.EntryID { return p.last - replication.EntryID(p.count-1) }

// has reports whether entry id is in the pack.
func (p *pack) has(id replication.EntryID) bool {
	return p.count > 0 && p.first() <= id && id <= p.last
}

// end returns the end of the i-th entry's value; 0 for i = -1.
func (p *pack) end(i int) int {
	if i < 0 {
		return 0
	}
	return int(binary.LittleEndian.Uint32(p.ends[4*i:]))
}

// values returns the values of the entries from..to, which must be in the pack, one after
// the other. start is the offset of the first in body.
func (p *pack) values(from, to replication.EntryID) (values []byte, start int, err error) {
	if p.ends == nil {
		return p.body, 0, nil
	}
	start, end := p.end(int(from-p.first())-1), p.end(int(to-p.first()))
	if start > end || end > len(p.body) {
		return nil, 0, errPack
	}
	return p.body[start:end], start, nil
}

// remainder is the part of a pack that is kept. value is empty if the pack could not be
// read.
type remainder struct {
	last  replication.EntryID
	value []byte
}

// part returns the entries from..to of the pack as a value of its own.
func (p *pack) part(from, to replication.EntryID) remainder {
	values, start, err := p.values(from, to)
	if err != nil {
		return remainder{last: to}
	}
	if from == to {
		return remainder{to, bytes.Clone(values)}
	}
	count, skipped := int(to-from+1), int(from-p.first())
	out := make([]byte, 0, packSize(count, len(values)))
	out = binary.LittleEndian.AppendUint32(append(out, packVersion), uint32(count))
	for i := range count {
		out = binary.LittleEndian.AppendUint32(out, uint32(p.end(skipped+i)-start))
	}
	return remainder{to, append(out, values...)}
}
