package index

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/query/pgcatalog"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// withDerived returns the indexes of CREATE INDEX, followed by those that a table derives from its unique keys.
//
// In PostgreSQL a unique key is a B-tree, so programs expect it to serve ranges, order and its leading columns. Here
// a key only hashes its whole value, and ordinary indexes do the rest. They are not in the catalog, so a table of any
// release has them. They have no ID, and the name of their key.
//
// All columns of a key but the last get one, because the first alone often has few values, as in (type, id, version).
func withDerived(created state.Indexes, rel *relation.Desc) state.Indexes {
	if !rel.IsTable() {
		return created
	}
	list := slices.Clip(created)
	for _, key := range pgcatalog.IndexesOf(rel)[1:] { // the first is on entry_id
		for _, column := range key.Columns[:max(1, len(key.Columns)-1)] {
			x := state.Index{Name: key.Name(), Method: state.BTree, Value: state.Expression{{Column: rel.Number(column)}}}
			if rel.Key != nil && rel.Key.Column == column {
				if !rel.Key.Unique { // the ids of histories recur all over the log
					continue
				}
				x.Method = state.BRIN // the key has the hashes
			}
			if !slices.ContainsFunc(list, func(have state.Index) bool { return covers(have, x) }) {
				list = append(list, x)
			}
		}
	}
	return list
}

// covers reports whether an index answers all that a derived one would.
func covers(have, derived state.Index) bool {
	return have.Where == nil && slices.Equal(have.Value, derived.Value) && (have.Method == state.BTree || have.Method == derived.Method)
}
