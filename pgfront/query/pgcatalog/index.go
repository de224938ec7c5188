package pgcatalog

import (
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// This file has what sets the indexes of CREATE INDEX apart from those that a stream has by itself (constraint.go).

// methodOIDs are those of pg_am.
var methodOIDs = map[string]OID{"btree": 403, "hash": 405, "brin": 3580}

// expressionName is the name of an index's column that is no column of its stream.
const expressionName = "expr"

// IndexName names an index that is no constraint. column is the name that its value would have in a result.
func IndexName(stream, column string) string {
	if column == "?column?" {
		column = expressionName
	}
	return indexName(stream, column, "_idx")
}

// CreatedIndexID returns the ID of the relation.Index with an OID; ok is false for the OID of anything else.
func CreatedIndexID(oid OID) (id uint32, ok bool) {
	return uint32(oid &^ createdBits), oid&createdBits == createdBits
}

func allIndexesOf(d *relation.Desc) []Index {
	list := IndexesOf(d)
	for i := range d.Indexes {
		list = append(list, Index{Stream: d, Columns: []int{d.Indexes[i].Column}, Created: &d.Indexes[i]})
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
		return k.Created.Method
	}
	return "btree"
}

// column returns one of k.Columns.
func (k Index) column(i int) relation.Column {
	if i < 0 {
		return relation.Column{Name: expressionName, Type: k.Created.Type}
	}
	return k.Stream.Columns[i]
}

// withExpressions completes a row of pg_index.
func (k Index) withExpressions(row record) record {
	x := k.Created
	if x == nil {
		return row
	}
	row["indisvalid"], row["indisreplident"] = datum.Bool(x.Invalid == nil), datum.Bool(false)
	if x.Column < 0 {
		row["indexprs"] = text(x.Value)
	}
	if x.Where != "" {
		row["indpred"] = text(x.Where)
	}
	return row
}
