package store

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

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
	return pebble.KeyRange{Start: format.AppendEntryKey(nil, stream, 0), End: format.AppendEntryKeyAfter(nil, stream, last)}
}
