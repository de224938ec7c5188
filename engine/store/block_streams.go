package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// blockStreams names a property of tables and their blocks: the lowest and the highest stream that has keys there.
// Pebble keeps the property in the index. So a cursor that reaches the end of its stream does not read a block of the
// next stream, whose entries may be large. Tables of older releases lack the property, so their blocks are always
// read.
const blockStreams = "walle.streams"

// newBlockStreams returns a collector of the property for one table.
func newBlockStreams() pebble.BlockPropertyCollector {
	return sstable.NewBlockIntervalCollector(blockStreams, streamOfPoint{}, nil)
}

// onlyStream returns a filter for the blocks that have keys of a stream. The slice has capacity for one more filter,
// as Pebble requires.
func onlyStream(id replication.StreamID) []pebble.BlockPropertyFilter {
	return append(make([]pebble.BlockPropertyFilter, 0, 2),
		sstable.NewBlockIntervalFilter(blockStreams, uint64(id), uint64(id)+1, nil))
}

// streamOfPoint maps keys to their streams. The node's own records belong to no stream, and no cursor reads them.
type streamOfPoint struct{}

func (streamOfPoint) MapPointKey(key sstable.InternalKey, _ []byte) (sstable.BlockInterval, error) {
	id, ok := format.StreamOfPrefix(key.UserKey)
	if !ok || key.UserKey[0] == format.MetaSpace {
		return sstable.BlockInterval{}, nil
	}
	return sstable.BlockInterval{Lower: uint64(id), Upper: uint64(id) + 1}, nil
}

// MapRangeKeys is never called: the store has no range keys.
func (streamOfPoint) MapRangeKeys(sstable.Span) (sstable.BlockInterval, error) {
	return sstable.BlockInterval{}, nil
}
