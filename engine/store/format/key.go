package format

import (
	"encoding/binary"
	"math"

	"github.com/walle-log/walle/replication"
)

// The spaces of keys, told apart by a key's first byte. See the package comment.
const (
	MetaSpace   = 0x01
	StateSpace  = 0x02
	CommitSpace = 0x03
	EntrySpace  = 0x04
)

const (
	StreamKeySize = 1 + 8     // the key size in the state and commit spaces
	EntryKeySize  = 1 + 8 + 8 // the key size in the entry space
	LastEntryID   = replication.EntryID(math.MaxUint64)
)

// AppendMetaKey appends the key of a record of the node.
func AppendMetaKey(dst []byte, name string) []byte {
	return append(append(dst, MetaSpace), name...)
}

// AppendStreamKey appends the key of a stream's state or commit.
func AppendStreamKey(dst []byte, space byte, id replication.StreamID) []byte {
	return binary.BigEndian.AppendUint64(append(dst, space), uint64(id))
}

// AppendEntryKey appends the key of an entry. Numbers are big endian, so that keys sort
// like numbers.
func AppendEntryKey(dst []byte, stream replication.StreamID, id replication.EntryID) []byte {
	if dst == nil {
		dst = make([]byte, 0, EntryKeySize+1) // one more byte, for AppendEntryKeyAfter
	}
	dst = AppendStreamKey(dst, EntrySpace, stream)
	return binary.BigEndian.AppendUint64(dst, uint64(id))
}

// AppendEntryKeyAfter appends the smallest key above an entry's. It is an exclusive upper
// bound that exists for the highest id, too.
func AppendEntryKeyAfter(dst []byte, stream replication.StreamID, id replication.EntryID) []byte {
	return append(AppendEntryKey(dst, stream, id), 0)
}

// StreamOfKey reads the stream back from a key of the state or commit space.
func StreamOfKey(key []byte) (id replication.StreamID, ok bool) {
	if len(key) != StreamKeySize {
		return 0, false
	}
	return replication.StreamID(binary.BigEndian.Uint64(key[1:])), true
}

// StreamOfPrefix reads the stream from any key of the state, commit or entry
// space.
func StreamOfPrefix(key []byte) (id replication.StreamID, ok bool) {
	if len(key) < StreamKeySize {
		return 0, false
	}
	return StreamOfKey(key[:StreamKeySize])
}

// EntryOfKey reads the entry's id back from a key of the entry space.
func EntryOfKey(key []byte) (id replication.EntryID, ok bool) {
	if len(key) != EntryKeySize {
		return 0, false
	}
	return replication.EntryID(binary.BigEndian.Uint64(key[1+8:])), true
}

// SplitEntryKey returns the stream and the entry of a key in the entry space. For a key from AppendEntryKeyAfter, it
// returns the next entry.
func SplitEntryKey(key []byte) (replication.StreamID, replication.EntryID) {
	var b [EntryKeySize]byte
	copy(b[:], key)
	id := replication.EntryID(binary.BigEndian.Uint64(b[1+8:]))
	if len(key) > EntryKeySize {
		id++
	}
	return replication.StreamID(binary.BigEndian.Uint64(b[1:])), id
}
