package definition

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/index"
)

// addIndexes adds the indexes of a stream, in the order of their names.
func (d *dump) addIndexes(stream state.Desc) {
	var texts []string
	for parts := range stream.Indexes.Created().Grouped() {
		texts = append(texts, index.Statement(stream, parts...))
	}
	for _, k := range stream.Schema.ValidKeys() {
		if k.Constraint == state.NotUnique {
			texts = append(texts, "CREATE UNIQUE INDEX IF NOT EXISTS "+quote.Name(k.Name)+" ON "+quote.Name(stream.Name)+" "+indexedColumnsText(k))
		}
	}
	slices.Sort(texts)
	d.add(Statement{Stream: stream.Name, Foreign: !d.actor.Owns(&stream.Access)}, "index", texts...)
}

func indexedColumnsText(k state.FurtherKey) string {
	texts := k.ColumnNames()
	for i, name := range texts {
		texts[i] = quote.Name(name) + k.OrderOf(i).Suffix()
	}
	return "(" + strings.Join(texts, ", ") + ")"
}
