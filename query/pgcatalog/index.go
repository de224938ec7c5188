package pgcatalog

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// This file describes the indexes of CREATE INDEX. The indexes that a stream has automatically are in constraint.go.

// methodOIDs are those of pg_am.
var methodOIDs = map[string]OID{"btree": 403, "hash": 405, "brin": 3580}

// expressionName is the name of an index column that is an expression.
const expressionName = "expr"

// IndexName returns the default name of an index that is not a constraint. columns are the names that the indexed
// expressions would have in a select list.
func IndexName(stream string, columns ...string) string {
	return pgname.Derive(stream, strings.ReplaceAll(strings.Join(columns, "_"), "?column?", expressionName), "_idx")
}

// CreatedIndexID returns the ID of the relation.Index with an OID; ok is false for the OID of anything else.
func CreatedIndexID(oid OID) (id uint32, ok bool) {
	return uint32(oid &^ createdBits), oid&createdBits == createdBits
}

// shownIndexes returns those indexes of a relation that the catalogs list. The listed indexes never name a hidden
// column of a table, except as an expression.
func (cat Catalog) shownIndexes(d *relation.Desc) []Index {
	list := IndexesOf(d)
	if d.IsListedAsTable() {
		list = list[1:]
		if d.Key != nil && !d.Key.Unique && d.Key.Version < d.Unlisted() {
			list[0].Columns, list[0].Unique = []int{d.Key.Column}, false // without the version
		}
	}
	for i, x := range d.CreatedIndexes() {
		if i == 0 || x.Name != d.Indexes[i-1].Name {
			list = append(list, Index{Stream: d})
		}
		if x.Column < d.Unlisted() {
			x.Column = -1
		}
		k := &list[len(list)-1]
		k.Columns, k.Created = append(k.Columns, x.Column), append(k.Created, x)
	}
	for _, key := range d.Further {
		if i := slices.IndexFunc(list, func(k Index) bool { return k.Created != nil && k.Name() == key.Name }); i >= 0 {
			k := &list[i]
			k.Further, k.Columns, k.Unique, k.Primary = &key, key.Columns, true, key.Primary
		}
	}
	if d.Indexes != nil && cat.exports() {
		return slices.DeleteFunc(list, func(k Index) bool { return !k.Unique && !k.isPortable() })
	}
	return list
}

// streamOfIndex returns the stream to which an index or a constraint may belong, or nil.
func (cat Catalog) streamOfIndex(oid OID) *relation.Desc {
	if _, created := CreatedIndexID(oid); !created {
		return cat.RelationByOID(StreamOID(oid))
	}
	if cat.Resolver != nil {
		if found := cat.Resolver.Find([]OID{oid}, nil); len(found) > 0 {
			return found[0].Desc()
		}
	}
	return nil
}

func (k Index) method() string {
	if k.Created != nil {
		return k.Created[0].Method
	}
	return "btree"
}

// Order returns how the column at a position of the index was declared.
func (k Index) Order(position int) state.Order {
	switch {
	case k.Further != nil && k.Further.Orders != nil:
		return k.Further.Orders[position]
	case k.Created != nil:
		return k.Created[position].Order
	}
	return state.Order{}
}

// indexOption returns an element of pg_index.indoption.
func indexOption(o state.Order) Value {
	const descending, nullsFirst = 1, 2
	var bits int64
	if o.Descending {
		bits |= descending
	}
	if o.NullsFirst {
		bits |= nullsFirst
	}
	return datum.Int(bits)
}

func (k Index) comment() string {
	switch {
	case k.Further != nil:
		return k.Further.Comment
	case k.Created != nil:
		return k.Created[0].Comment
	}
	return ""
}

// column returns the column at a position of the index.
func (k Index) column(position int) relation.Column {
	if k.Columns[position] < 0 {
		return relation.Column{Name: expressionName, Type: k.Created[position].Type}
	}
	return k.Stream.Columns[k.Columns[position]]
}

// predicate is "" unless the index is partial.
func (k Index) predicate() string {
	if k.Created == nil {
		return ""
	}
	return k.Created[0].Where
}

// withExpressions completes a row of pg_index.
func (k Index) withExpressions(row record) record {
	var expressions []string
	for i, x := range k.Created {
		if x.Invalid != nil {
			row["indisvalid"] = datum.Bool(false)
		}
		if k.Columns[i] < 0 {
			expressions = append(expressions, x.Value)
		}
	}
	if expressions != nil {
		row["indexprs"] = text(strings.Join(expressions, ", "))
	}
	if where := k.predicate(); where != "" {
		row["indpred"] = text(where)
	}
	return row
}
