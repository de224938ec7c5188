package store

import (
	"encoding/binary"
	"errors"
	"maps"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// tableDeletions names a property of tables: the list of keys that the table deletes one by one. The store deletes a
// key before it sets it again, and Pebble records that in the kind of the new key. So the list also has every key that
// the table overwrites. If a block of the table is lost, it can have replaced a key of an older table only if the list
// has that key. Older releases ignore the property, and their tables do not have it.
//
//	| Pebble's number of the property 1 | [stream | entry], both uvarint
const tableDeletions = "walle.deleted"

type packKey struct {
	stream replication.StreamID
	last   replication.EntryID
}

// setAgain replaces the value of a key. It deletes the key first, so that tableDeletions lists the key. A plain Set
// would not do, even for the same entries. A compaction that merges a plain Set with the previous version drops that
// version's kind, and so forgets that a deleted pack may lie in a lower level.
func setAgain(b *pebble.Batch, key, value []byte) error {
	return errors.Join(b.Delete(key, nil), b.Set(key, value, nil))
}

// deletionsIn returns the deletions of the tables in a span, except those of the last level, which hide nothing.
func (f *files) deletionsIn(span pebble.KeyRange) (map[packKey]bool, error) {
	l, err := f.layoutOf(span)
	if err != nil {
		return nil, err
	}
	defer l.close()
	deleted := make(map[packKey]bool)
	for _, t := range l.tables {
		if t.level == len(f.options.Levels)-1 {
			break
		}
		file, err := f.openTable(t.path)
		if err != nil {
			return nil, err
		}
		maps.Copy(deleted, decodeDeletions(file.UserProperties))
		file.Close() // it was only read
	}
	return deleted, nil
}

// decodeDeletions returns the deletions of a table with these properties; nil if they are not known.
func decodeDeletions(properties map[string]string) map[packKey]bool {
	value := []byte(properties[tableDeletions])
	if len(value) == 0 {
		return nil
	}
	deleted := make(map[packKey]bool)
	for value = value[1:]; len(value) > 0; {
		var field [2]uint64
		for i := range field {
			v, n := binary.Uvarint(value)
			if n <= 0 {
				return nil
			}
			field[i], value = v, value[n:]
		}
		deleted[packKey{replication.StreamID(field[0]), replication.EntryID(field[1])}] = true
	}
	return deleted
}

// deletionsCollector collects tableDeletions for one table.
type deletionsCollector struct {
	tableProperty
	keys []byte
}

func newDeletionsCollector() pebble.BlockPropertyCollector { return new(deletionsCollector) }

func (*deletionsCollector) Name() string { return tableDeletions }

func (c *deletionsCollector) AddPointKey(key sstable.InternalKey, _ []byte) error {
	if key.Kind() == pebble.InternalKeyKindSet || key.UserKey[0] != format.EntrySpace {
		return nil
	}
	stream, id := format.SplitEntryKey(key.UserKey)
	c.keys = binary.AppendUvarint(binary.AppendUvarint(c.keys, uint64(stream)), uint64(id))
	return nil
}

func (c *deletionsCollector) FinishTable(buf []byte) ([]byte, error) {
	return append(buf, c.keys...), nil
}
