package definition

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
)

// addComments adds the comments on a stream, on its columns and on its indexes, in that order.
func (d *dump) addComments(stream state.Desc) {
	var texts []string
	add := func(object, comment string) {
		if comment != "" {
			texts = append(texts, "COMMENT ON "+object+" IS "+quote.Literal(comment))
		}
	}
	if name, schema := quote.Name(stream.Name), stream.Schema; schema != nil {
		add("TABLE "+name, schema.Comment)
		for _, c := range schema.Columns {
			add("COLUMN "+name+"."+quote.Name(c.Name), c.Comment)
		}
	}
	firstOfIndex := len(texts)
	for _, x := range stream.Indexes {
		add("INDEX "+quote.Name(x.Name), x.Comment)
	}
	for _, k := range stream.Schema.ValidKeys() {
		add("INDEX "+quote.Name(k.Name), k.Comment)
	}
	slices.Sort(texts[firstOfIndex:])
	d.add(Statement{Stream: stream.Name, Foreign: !d.actor.Owns(&stream.Access)}, "comment", texts...)
}
