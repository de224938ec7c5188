package store

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/walle-log/walle/replication"
)

// tableDeletions is a property of tables: for each stream, the range of the keys that the table deletes one by one.
// The store deletes a key before it sets it again, and Pebble keeps that fact in the kind of the new key. So when a block
// is lost, a key of an older table that lies outside this range was not replaced by it. Older releases ignore the
// property, and their tables do not have it.
//
//	| Pebble's number of the property 1 | [stream | lowest entry | highest entry], all uvarint
const tableDeletions = "walle.deletions"

// decodeDeletions returns the deletions of a table with these properties; nil if they are not known.
func decodeDeletions(properties map[string]string) extents {
	value := []byte(properties[tableDeletions])
	if len(value) == 0 {
		return nil
	}
	deleted := make(extents)
	for value = value[1:]; len(value) > 0; {
		var field [3]uint64
		for i := range field {
			v, n := binary.Uvarint(value)
			if n <= 0 {
				return nil
			}
			field[i], value = v, value[n:]
		}
		deleted[replication.StreamID(field[0])] = extent{replication.EntryID(field[1]), replication.EntryID(field[2])}
	}
	return deleted
}

// deletionsCollector collects tableDeletions for one table.
type deletionsCollector struct {
	tableProperty
	streams []streamExtent
}

type streamExtent struct {
	stream replication.StreamID
	extent
}

func newDeletionsCollector() pebble.BlockPropertyCollector { return new(deletionsCollector) }

func (*deletionsCollector) Name() string { return tableDeletions }

func (c *deletionsCollector) AddPointKey(key sstable.InternalKey, _ []byte) error {
	if key.Kind() == pebble.InternalKeyKindSet || key.UserKey[0] != entrySpace {
		return nil
	}
	stream, id := splitEntryKey(key.UserKey)
	if n := len(c.streams); n == 0 || c.streams[n-1].stream != stream {
		c.streams = append(c.streams, streamExtent{stream, extent{low: id}})
	}
	c.streams[len(c.streams)-1].high = id
	return nil
}

func (c *deletionsCollector) FinishTable(buf []byte) ([]byte, error) {
	for _, s := range c.streams {
		buf = binary.AppendUvarint(buf, uint64(s.stream))
		buf = binary.AppendUvarint(buf, uint64(s.low))
		buf = binary.AppendUvarint(buf, uint64(s.high))
	}
	return buf, nil
}
