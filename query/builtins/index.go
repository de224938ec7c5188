package builtins

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// The properties that pg_index_has_property and similar functions know, by name. The index of a stream's key is
// reported as a B-tree.
const (
	methodProperties = "can_order can_unique can_multi_col can_exclude can_include"
	indexProperties  = "clusterable index_scan bitmap_scan backward_scan"
	// These constants list the properties that every column of an index has, and the properties that it lacks. They
	// leave out the properties that depend on the column's declared order.
	columnProperties = "orderable returnable search_array search_nulls"
	notOfColumns     = "distance_orderable"
)

// propertiesOf lists the properties of each access method.
var propertiesOf = map[string]string{
	"btree": methodProperties, "hash": "can_exclude", "gist": "can_multi_col can_exclude can_include",
	"spgist": "can_exclude can_include", "gin": "can_multi_col", "brin": "can_multi_col",
}

// property returns true if the name is in the list has, false if it is in the list hasNot, and otherwise null.
func property(name Value, has, hasNot string) (Value, error) {
	word := strings.ToLower(name.Str())
	switch {
	case slices.Contains(strings.Fields(has), word):
		return datum.Bool(true), nil
	case slices.Contains(strings.Fields(hasNot), word):
		return datum.Bool(false), nil
	}
	return Value{}, nil
}

// indexHasProperty is pg_index_has_property(index, name).
func indexHasProperty(c *Call, index, name Value) (Value, error) {
	if _, ok := c.Catalog.IndexByOID(OID(index.Int())); !ok {
		return Value{}, nil
	}
	return property(name, indexProperties, "")
}

// indexColumnHasProperty is pg_index_column_has_property(index, column, name).
func indexColumnHasProperty(c *Call, index, column, name Value) (Value, error) {
	k, ok := c.Catalog.IndexByOID(OID(index.Int()))
	if !ok || column.Int() < 1 || column.Int() > int64(len(k.Columns)) {
		return Value{}, nil
	}
	switch order := k.Order(int(column.Int() - 1)); strings.ToLower(name.Str()) {
	case "asc":
		return datum.Bool(!order.Descending), nil
	case "desc":
		return datum.Bool(order.Descending), nil
	case "nulls_first":
		return datum.Bool(order.NullsFirst), nil
	case "nulls_last":
		return datum.Bool(!order.NullsFirst), nil
	}
	return property(name, columnProperties, notOfColumns)
}

// amHasProperty is pg_indexam_has_property(access method, name).
func amHasProperty(_ *Call, am, name Value) (Value, error) {
	methods := pgcatalog.Objects("pg_am")
	row := methods.ByOID[OID(am.Int())]
	if row == nil {
		return Value{}, nil
	}
	has, ok := propertiesOf[methods.Field(row, "amname").Str()]
	if !ok { // this access method is for tables, and not for indexes
		return Value{}, nil
	}
	return property(name, has, methodProperties)
}

// indexDef implements pg_get_indexdef(index) and pg_get_indexdef(index, column, pretty).
func indexDef(c *Call, v []Value) (Value, error) {
	k, ok := c.Catalog.IndexByOID(OID(v[0].Int()))
	switch {
	case !ok:
		return Value{}, nil
	case len(v) > 1 && v[1].Int() >= 1 && v[1].Int() <= int64(len(k.Columns)):
		return datum.String(k.ColumnTexts()[v[1].Int()-1]), nil
	case len(v) > 1 && v[1].Int() != 0:
		return datum.String(""), nil
	case len(v) > 2 && v[2].Bool() && c.Catalog.Visible(k.Stream):
		return datum.String(k.Definition("")), nil
	}
	return datum.String(k.Definition(datum.QuoteIdent(k.Stream.Schema) + ".")), nil
}

// constraintDef is pg_get_constraintdef.
func constraintDef(c *Call, v []Value) (Value, error) {
	return c.Catalog.ConstraintDefinition(OID(v[0].Int()), len(v) > 1 && v[1].Bool()), nil
}

// indexesSize is pg_indexes_size. It counts the indexes of CREATE INDEX, on this node.
func indexesSize(c *Call, stream Value) (Value, error) {
	d := c.Catalog.RelationByOID(OID(stream.Int()))
	if d == nil {
		return noSize(c, stream)
	}
	return sizeOfIndexes(c, d, d.CreatedIndexes()...), nil
}

func sizeOfIndexes(c *Call, stream *relation.Desc, indexes ...relation.Index) Value {
	var bytes int64
	for _, x := range indexes {
		rel, _ := c.Catalog.Resolver.RelationByOID(stream.OID)
		if searchable, ok := rel.(relation.Searchable); ok {
			bytes += searchable.IndexBytes(&x)
		}
	}
	return datum.Int(bytes)
}
