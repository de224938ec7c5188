package pgcatalog

import (
	"context"
	"slices"
	"sync"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// An objectKey is the OID of an object, and the OID of its catalog table, or 0 for any table.
type objectKey struct{ table, oid OID }

// builtInComments holds the comments that PostgreSQL has on its own objects.
var builtInComments = sync.OnceValue(func() map[objectKey]Value {
	m := map[objectKey]Value{}
	t := Objects("pg_description")
	for _, row := range t.Rows {
		oid, class, description := OID(t.Field(row, "objoid").Int()), OID(t.Field(row, "classoid").Int()), t.Field(row, "description")
		m[objectKey{class, oid}], m[objectKey{0, oid}] = description, description
	}
	return m
})

// Description returns the comment on an object, or null if there is none. The parameter table names the table of
// pg_catalog that lists the object. If table is empty, any object with the OID matches.
func (cat Catalog) Description(table string, oid OID) Value {
	key := objectKey{oid: oid}
	if class := systemDescs()[relationKey{"pg_catalog", table}]; class != nil {
		key.table = class.OID
	} else if table != "" {
		return datum.Null
	}
	if description, ok := builtInComments()[key]; ok || (table != "" && table != "pg_class") {
		return description
	}
	return cat.ColumnDescription(oid, 0)
}

// ColumnDescription returns the comment on a column of a relation, or null if there is none. If attnum is 0, it
// returns the comment on the relation itself.
func (cat Catalog) ColumnDescription(oid OID, attnum int) Value {
	if d := cat.RelationByOID(oid); d != nil {
		for number, comment := range d.Comments() {
			if number == attnum {
				return text(comment)
			}
		}
	}
	return datum.Null
}

// descriptions returns pg_description.
func (cat Catalog) descriptions(desc *relation.Desc) relation.Relation {
	return relation.TableFunc(desc, func(context.Context) ([][]Value, error) {
		rows := slices.Clip(Objects(desc.Name).Rows)
		add := func(d *relation.Desc) {
			for attnum, comment := range d.Comments() {
				rows = append(rows, rowOf(desc, record{"objoid": oidValue(d.OID), "classoid": catalogOID("pg_class"),
					"objsubid": datum.Int(int64(attnum)), "description": text(comment)}, nil))
			}
		}
		for _, d := range cat.relations() {
			add(d)
			for _, k := range cat.shownIndexes(d) {
				if k.comment() != "" {
					add(k.index())
				}
			}
		}
		return rows, cat.doubt()
	})
}
