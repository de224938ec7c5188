package index

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// withDerived returns the indexes that the catalog has, followed by the one that a table derives from its unique key.
//
// In PostgreSQL a primary key is a B-tree, so programs expect it to serve ranges and order. Here the key has only
// hashes, and a btree index without hashes does the rest. That index is not in the catalog, so a table of any release
// has it. It has the name of the key, and no ID.
func withDerived(stored state.Indexes, rel *relation.Desc) state.Indexes {
	if !rel.IsTable() || rel.Key == nil || !rel.Key.Unique {
		return stored
	}
	value := state.Expression{{Column: rel.Number(rel.Key.Column)}}
	for _, have := range stored {
		if have.Where == nil && have.Method == state.BTree && slices.Equal(have.Value, value) {
			return stored
		}
	}
	return append(slices.Clip(stored), state.Index{Name: pgcatalog.IndexesOf(rel)[1].Name(), Method: state.BTree, Value: value})
}
