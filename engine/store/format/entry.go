package format

import (
	"encoding/binary"
	"fmt"

	"github.com/walle-log/walle/replication"
)

const (
	entryVersion    = 1
	EntryHeaderSize = 34
	flagGroupEnd    = 1 << 0
)

// EntryValueSize is the size of e's value.
func EntryValueSize(e *replication.Entry) int { return EntryHeaderSize + len(e.Data) }

// encodeEntry writes e's value into dst, which must have EntryValueSize bytes. The id is
// in the key.
func encodeEntry(dst []byte, e *replication.Entry) {
	dst[0] = entryVersion
	dst[1] = 0
	if e.GroupEnd {
		dst[1] |= flagGroupEnd
	}
	binary.LittleEndian.PutUint64(dst[2:], uint64(e.Term))
	binary.LittleEndian.PutUint64(dst[10:], uint64(e.AppendedAt))
	binary.LittleEndian.PutUint64(dst[18:], uint64(e.Sum))
	binary.LittleEndian.PutUint64(dst[26:], uint64(e.Chain))
	copy(dst[EntryHeaderSize:], e.Data)
}

// DecodeEntry decodes the value of entry id into e. Data points into value. It does not
// compare the entry's checksum; Entry.Check does.
func DecodeEntry(e *replication.Entry, id replication.EntryID, value []byte) error {
	if len(value) < EntryHeaderSize {
		return fmt.Errorf("value of %d bytes is shorter than its header of %d", len(value), EntryHeaderSize)
	}
	if value[0] != entryVersion {
		return fmt.Errorf("value has version %d, not %d", value[0], entryVersion)
	}
	if value[1]&^flagGroupEnd != 0 {
		return fmt.Errorf("value has unknown flags %#x", value[1])
	}
	e.ID = id
	e.GroupEnd = value[1]&flagGroupEnd != 0
	e.Term = replication.Term(binary.LittleEndian.Uint64(value[2:]))
	e.AppendedAt = int64(binary.LittleEndian.Uint64(value[10:]))
	e.Sum = replication.Sum(binary.LittleEndian.Uint64(value[18:]))
	e.Chain = replication.Chain(binary.LittleEndian.Uint64(value[26:]))
	e.Data = value[EntryHeaderSize:len(value):len(value)]
	return nil
}
