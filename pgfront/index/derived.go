package index

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// withDerived returns the indexes that the catalog has, followed by the one that a table derives from its unique key.
//
// In PostgreSQL a primary key is a B-tree, so programs expect it to serve ranges and order. Here the key has only hashes,
// and an ordinary brin index does the rest. That is not in the catalog, so a table of any release has it. It has no ID,
// and the name of the key.
func withDerived(stored state.Indexes, rel *relation.Desc) state.Indexes {
	if !rel.IsTable() || rel.Key == nil || !rel.Key.Unique {
		return stored
	}
	value := state.Expression{{Column: rel.Number(rel.Key.Column)}}
	for _, have := range stored {
		if have.Where == nil && have.Method != state.Hash && slices.Equal(have.Value, value) {
			return stored
		}
	}
	return append(slices.Clip(stored), state.Index{Name: pgcatalog.IndexesOf(rel)[1].Name(), Method: state.BRIN, Value: value})
}

// isSorted reports whether an index keeps the first bits of each value in place of a hash: see keys.Filter. Random UUIDs
// are scattered along the log, so summaries alone would not find a range of them.
func isSorted(x *relation.Index) bool {
	return x.IsDerived() && x.Method == string(state.BRIN) && x.Type == datum.UUIDOID
}
