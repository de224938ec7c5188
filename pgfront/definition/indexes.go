package definition

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/index"
)

// addIndexes adds the indexes of a stream, in the order of their names.
func (d *dump) addIndexes(stream state.Desc) {
	var texts []string
	for parts := range stream.Indexes.Grouped() {
		texts = append(texts, index.Statement(stream, parts...))
	}
	slices.Sort(texts)
	d.add(Statement{Stream: stream.Name, Foreign: !d.actor.Owns(&stream.Access)}, "index", texts...)
}
