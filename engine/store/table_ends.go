package store

import (
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// tableEnds names a property of tables: the streams that have entry keys in the table, each with its last entry
// there, or with 0 if it has only deletions. When a block is lost, the property shows which logs may have ended in
// that block. Without it, every stream between the block's first and last key would have to be quarantined. Older
// releases ignore the property, and their tables do not have it.
//
//	| Pebble's number of the property 1 | [stream − the one before, uvarint | last entry, uvarint]
const tableEnds = "walle.ends"

// decodeEnds returns the ends of a table with these properties; nil if they are not known.
func decodeEnds(properties map[string]string) map[replication.StreamID]replication.EntryID {
	value := []byte(properties[tableEnds])
	if len(value) == 0 {
		return nil
	}
	ends := make(map[replication.StreamID]replication.EntryID)
	var stream replication.StreamID
	for value = value[1:]; len(value) > 0; {
		step, n := binary.Uvarint(value)
		last, m := binary.Uvarint(value[max(n, 0):])
		if n <= 0 || m <= 0 {
			return nil
		}
		stream += replication.StreamID(step)
		ends[stream], value = replication.EntryID(last), value[n+m:]
	}
	return ends
}

// endsCollector collects tableEnds for one table.
type endsCollector struct {
	tableProperty
	ends []streamEnd
}

type streamEnd struct {
	stream replication.StreamID
	last   replication.EntryID
}

func newEndsCollector() pebble.BlockPropertyCollector { return new(endsCollector) }

func (c *endsCollector) AddPointKey(key sstable.InternalKey, _ []byte) error {
	if key.UserKey[0] != format.EntrySpace {
		return nil
	}
	stream, id := format.SplitEntryKey(key.UserKey)
	if n := len(c.ends); n == 0 || c.ends[n-1].stream != stream {
		c.ends = append(c.ends, streamEnd{stream: stream})
	}
	if isSet(key) {
		c.ends[len(c.ends)-1].last = id
	}
	return nil
}

// isSet reports whether a key of a table has a value. All others are deletions.
func isSet(key sstable.InternalKey) bool {
	return key.Kind() == pebble.InternalKeyKindSet || key.Kind() == pebble.InternalKeyKindSetWithDelete
}

func (c *endsCollector) FinishTable(buf []byte) ([]byte, error) {
	var before replication.StreamID
	for _, e := range c.ends {
		buf = binary.AppendUvarint(buf, uint64(e.stream-before))
		buf = binary.AppendUvarint(buf, uint64(e.last))
		before = e.stream
	}
	return buf, nil
}

func (*endsCollector) Name() string { return tableEnds }

// tableProperty supplies the methods that do nothing in a collector whose property describes only whole tables, and
// not blocks.
type tableProperty struct{}

func (tableProperty) AddRangeKeys(sstable.Span) error             { return nil }
func (tableProperty) FinishDataBlock(buf []byte) ([]byte, error)  { return buf, nil }
func (tableProperty) AddPrevDataBlockToIndexBlock()               {}
func (tableProperty) FinishIndexBlock(buf []byte) ([]byte, error) { return buf, nil }
func (tableProperty) SupportsSuffixReplacement() bool             { return false }
func (tableProperty) AddCollectedWithSuffixReplacement(_, _, _ []byte) error {
	return errors.ErrUnsupported
}
