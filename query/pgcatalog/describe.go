package pgcatalog

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

var relationNouns = map[relation.Kind]string{
	relation.KindTable: "table", relation.KindView: "view", relation.KindIndex: "index", relation.KindSequence: "sequence",
}

// DescribeObject is pg_describe_object. It returns null if the object does not exist.
func (cat Catalog) DescribeObject(catalog, object OID, column int) (Value, error) {
	table, _ := cat.ObjectName(datum.RegclassOID, catalog)
	switch table {
	case "pg_class":
		return cat.describeRelation(object, column), nil
	case "pg_proc":
		return cat.describeAs("function", datum.RegprocedureOID, object), nil
	case "pg_type":
		return cat.describeAs("type", datum.RegtypeOID, object), nil
	case "pg_extension":
		return describeExtension(object), nil
	}
	return datum.Null, pgerror.Unsupported("pg_describe_object for anything but relations, functions, types and extensions")
}

func (cat Catalog) describeAs(noun string, typ, object OID) Value {
	if name, ok := cat.ObjectName(typ, object); ok {
		return text(noun + " " + name)
	}
	return datum.Null
}

func (cat Catalog) describeRelation(object OID, column int) Value {
	d := cat.RelationByOID(object)
	if d == nil {
		return datum.Null
	}
	whole := cat.describeAs(relationNouns[d.Kind], datum.RegclassOID, object)
	if column == 0 {
		return whole
	}
	for i, c := range d.Columns {
		if d.Attnum(i) == column {
			return text("column " + c.Name + " of " + whole.Str())
		}
	}
	return datum.Null
}
