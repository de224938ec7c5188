package query

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// keyTable assigns the numbers 0, 1, 2 … to distinct keys, in the order in which they are added. Unlike a Go map, it
// hashes a new key only once, grows without hashing the keys again, and needs no allocation for each key. The zero
// value is empty.
type keyTable struct {
	slots []keySlot // open addressing; the length is a power of two, and at most half are in use
	keys  [][]byte
	arena rowArena
}

type keySlot struct {
	hash uint32
	next uint32 // the key's number plus 1; 0 in a free slot
}

// keySize is the approximate overhead of a key, in bytes.
const keySize = 64

var keySeed = maphash.MakeSeed()

// hashOfKey hashes a key so that small groups of consecutive integers get consecutive hashes. Ids usually arrive in
// order, and their slots then share a cache line. In a large table, a cache miss takes longer than everything else
// that is done with a key.
func hashOfKey(key []byte) uint32 {
	const integerKey, slotsPerLine = 9, 8 // see datum.AppendKey
	if len(key) != integerKey {
		return uint32(maphash.Bytes(keySeed, key))
	}
	n := binary.LittleEndian.Uint64(key[1:])
	return uint32(maphash.Comparable(keySeed, n/slotsPerLine)*slotsPerLine + n%slotsPerLine)
}

// find returns the number of a key, or -1 if the table lacks the key. It also returns the key's hash, which the caller
// passes to add.
func (t *keyTable) find(key []byte) (number int, hash uint32) {
	hash = hashOfKey(key)
	mask := uint32(len(t.slots) - 1)
	for i := hash & mask; t.slots != nil && t.slots[i].next != 0; i = (i + 1) & mask {
		if s := t.slots[i]; s.hash == hash && bytes.Equal(t.keys[s.next-1], key) {
			return int(s.next - 1), hash
		}
	}
	return -1, hash
}

// add copies a key into the table, and gives it the next number. The caller must have checked with find that the key
// is new.
func (t *keyTable) add(key []byte, hash uint32) {
	if 2*len(t.keys) >= len(t.slots) {
		t.reserve(max(len(t.slots), 4))
	}
	t.keys = append(t.keys, t.arena.bytes(key))
	t.place(keySlot{hash, uint32(len(t.keys))})
}

// reserve makes room for the given total number of keys.
func (t *keyTable) reserve(keys int) {
	if 2*keys <= len(t.slots) {
		return
	}
	old := t.slots
	t.slots = make([]keySlot, 1<<bits.Len(uint(2*keys-1)))
	t.keys = slices.Grow(t.keys, keys-len(t.keys))
	t.arena.size = min(8*len(t.slots), maxArena)
	for _, s := range old {
		if s.next != 0 {
			t.place(s)
		}
	}
}

func (t *keyTable) place(s keySlot) {
	mask := uint32(len(t.slots) - 1)
	i := s.hash & mask
	for t.slots[i].next != 0 {
		i = (i + 1) & mask
	}
	t.slots[i] = s
}

// appendRowKey appends the hash key of a row's first columns, which have the given types.
func appendRowKey(buf []byte, types []OID, row []Value) []byte {
	for i, t := range types {
		buf = datum.AppendKey(buf, t, row[i])
	}
	return buf
}
