package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication"
)

// The spaces of keys, told apart by a key's first byte. See the package comment.
const (
	metaSpace   = 0x01
	stateSpace  = 0x02
	commitSpace = 0x03
	entrySpace  = 0x04
)

const (
	streamKeySize = 1 + 8     // of the state and commit spaces
	entryKeySize  = 1 + 8 + 8 // of the entry space
	lastEntryID   = replication.EntryID(math.MaxUint64)
)

// appendMetaKey appends the key of a record of the node.
func appendMetaKey(dst []byte, name string) []byte {
	return append(append(dst, metaSpace), name...)
}

// appendStreamKey appends the key of a stream's state or commit.
func appendStreamKey(dst []byte, space byte, id replication.StreamID) []byte {
	return binary.BigEndian.AppendUint64(append(dst, space), uint64(id))
}

// appendEntryKey appends the key of an entry. Numbers are big endian, so that keys sort
// like numbers.
func appendEntryKey(dst []byte, stream replication.StreamID, id replication.EntryID) []byte {
	if dst == nil {
		dst = make([]byte, 0, entryKeySize+1) // for appendEntryKeyAfter, too
	}
	dst = appendStreamKey(dst, entrySpace, stream)
	return binary.BigEndian.AppendUint64(dst, uint64(id))
}

// appendEntryKeyAfter appends the smallest key above an entry's. It is an exclusive upper
// bound that exists for the highest id, too.
func appendEntryKeyAfter(dst []byte, stream replication.StreamID, id replication.EntryID) []byte {
	return append(appendEntryKey(dst, stream, id), 0)
}

// streamOfKey reads the stream back from a key of the state or commit space.
func streamOfKey(key []byte) (id replication.StreamID, ok bool) {
	if len(key) != streamKeySize {
		return 0, false
	}
	return replication.StreamID(binary.BigEndian.Uint64(key[1:])), true
}

// streamOfPrefix reads the stream from any key of the state, commit or entry
// space.
func streamOfPrefix(key []byte) (id replication.StreamID, ok bool) {
	if len(key) < streamKeySize {
		return 0, false
	}
	return streamOfKey(key[:streamKeySize])
}

// entryOfKey reads the entry's id back from a key of the entry space.
func entryOfKey(key []byte) (id replication.EntryID, ok bool) {
	if len(key) != entryKeySize {
		return 0, false
	}
	return replication.EntryID(binary.BigEndian.Uint64(key[1+8:])), true
}

// splitEntryKey returns the stream and the entry of a key of the entry space, or of one
// just above such a key.
func splitEntryKey(key []byte) (replication.StreamID, replication.EntryID) {
	var b [entryKeySize]byte
	copy(b[:], key)
	id := replication.EntryID(binary.BigEndian.Uint64(b[1+8:]))
	if len(key) > entryKeySize {
		id++
	}
	return replication.StreamID(binary.BigEndian.Uint64(b[1:])), id
}

// keyAfter returns the smallest key above key.
func keyAfter(key []byte) []byte { return append(key[:len(key):len(key)], 0) }

func minKey(a, b []byte) []byte { return slices.MinFunc([][]byte{a, b}, bytes.Compare) }
func maxKey(a, b []byte) []byte { return slices.MaxFunc([][]byte{a, b}, bytes.Compare) }

func covers(outer, inner pebble.KeyRange) bool {
	return bytes.Compare(outer.Start, inner.Start) <= 0 && bytes.Compare(inner.End, outer.End) <= 0
}

func contains(r pebble.KeyRange, key []byte) bool {
	return bytes.Compare(r.Start, key) <= 0 && bytes.Compare(key, r.End) < 0
}

func entriesUpTo(stream replication.StreamID, last replication.EntryID) pebble.KeyRange {
	return pebble.KeyRange{Start: appendEntryKey(nil, stream, 0), End: appendEntryKeyAfter(nil, stream, last)}
}
