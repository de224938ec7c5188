package pgcatalog

import (
	"slices"
	"sync"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
)

// ObjectTable is a table of pg_catalog that lists built-in objects, such as types, functions or operators. It has all
// of PostgreSQL's rows, even for objects that WALLE does not implement, because tools join these tables.
type ObjectTable struct {
	columns map[string]int
	Rows    [][]Value
	ByOID   map[OID][]Value
}

// Objects returns the ObjectTable with the given name, or nil if there is none.
func Objects(name string) *ObjectTable {
	if load := loadObjects()[name]; load != nil {
		return load()
	}
	return nil
}

// loadObjects returns the tables of built-in objects. Each table is read when it is first used.
var loadObjects = sync.OnceValue(func() map[string]func() *ObjectTable {
	m := map[string]func() *ObjectTable{}
	for _, name := range pgdata.TableNames() {
		m[name] = sync.OnceValue(func() *ObjectTable { return readObjects(name) })
	}
	return m
})

func readObjects(name string) *ObjectTable {
	desc := systemDescs()[relationKey{"pg_catalog", name}]
	codec := datum.NewCodec(datum.DefaultStyle(), nil)
	t := &ObjectTable{columns: map[string]int{}, ByOID: map[OID][]Value{}}
	for i, c := range desc.Columns {
		t.columns[c.Name] = i
	}
	for r := range pgdata.Table(name) {
		row := make([]Value, len(desc.Columns))
		for i, c := range desc.Columns {
			if r.Fields[i] == pgdata.Null {
				continue
			}
			v, err := parseField(codec, c.Type, r.Fields[i])
			if err != nil {
				panic(err) // the file is part of the program
			}
			row[i] = v
		}
		t.Rows = append(t.Rows, row)
		if desc.Columns[0].Name == "oid" {
			t.ByOID[OID(row[0].Int())] = row
		}
	}
	return t
}

func parseField(codec *datum.Codec, t OID, s string) (Value, error) {
	if t == datum.PgNodeTreeOID {
		return text(s), nil // as pg_get_expr prints it
	}
	return codec.ParseText(t, s)
}

func (t *ObjectTable) Field(row []Value, column string) Value { return row[t.columns[column]] }

// ObjectVisible reports whether the schema of an object is on the search path; ok is false if the table has no such
// object. schema names the table's column that holds the OID of the schema.
func (cat Catalog) ObjectVisible(table, schema string, oid OID) (visible, ok bool) {
	t := Objects(table)
	row := t.ByOID[oid]
	if row == nil {
		return false, false
	}
	return slices.Contains(cat.SearchPath(), schemaName(OID(t.Field(row, schema).Int()))), true
}
