package pgcatalog

import (
	"strconv"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/relation"
)

// constraintRecord returns a record with the columns that all of information_schema's views of constraints have in
// common.
func constraintRecord(cat Catalog, stream *relation.Desc, name string) record {
	return record{
		"constraint_catalog": cat.databaseName(), "constraint_schema": text(stream.Schema), "constraint_name": text(name),
		"table_catalog": cat.databaseName(), "table_schema": text(stream.Schema), "table_name": text(stream.Name),
		"is_deferrable": yesNo(false), "initially_deferred": yesNo(false), "enforced": yesNo(true),
	}
}

func listTableConstraints(cat Catalog) (list []record) {
	for _, k := range cat.constraints() {
		rec := constraintRecord(cat, k.Stream, k.Name())
		rec["constraint_type"] = text(k.Kind())
		if !k.Primary {
			rec["nulls_distinct"] = yesNo(true)
		}
		list = append(list, rec)
	}
	return list
}

// listKeyColumns lists a row for each column of a constraint. The rows include ordinal_position, which a view without
// that column ignores.
func listKeyColumns(cat Catalog) (list []record) {
	for _, k := range cat.constraints() {
		for i, name := range k.ColumnNames() {
			rec := constraintRecord(cat, k.Stream, k.Name())
			rec["column_name"], rec["ordinal_position"] = text(name), datum.Int(int64(i+1))
			list = append(list, rec)
		}
	}
	return list
}

// listTablePrivileges lists only the privileges that have an effect. UPDATE and DELETE have none, since entries never
// change.
func listTablePrivileges(cat Catalog) (list []record) {
	state, as := cat.Rights()
	actor, ok := state.Actor(as)
	for _, d := range cat.relations() {
		effective := rights.Select
		if d.Kind == relation.KindTable && d.Schema == "public" {
			effective |= rights.Insert | rights.Truncate
		}
		access := accessTo(d)
		for _, item := range access.List(rights.Streams) {
			if !ok || item.Grantee != rights.Public && !actor.Has(item.Grantee) && !actor.Has(item.Grantor) {
				continue
			}
			for p := range (item.Privileges & effective).Each {
				list = append(list, record{
					"grantor": cat.ownerName(item.Grantor), "grantee": cat.granteeName(item.Grantee), "table_catalog": cat.databaseName(), "table_schema": text(d.Schema),
					"table_name": text(d.Name), "privilege_type": text(p.String()), "with_hierarchy": yesNo(p == rights.Select),
					"is_grantable": yesNo(item.Grantable&p != 0 || item.Grantee == access.Owner),
				})
			}
		}
	}
	return list
}

func (cat Catalog) granteeName(role rights.OID) Value {
	if role == rights.Public {
		return text("PUBLIC")
	}
	return cat.ownerName(role)
}

func listEnabledRoles(cat Catalog) (list []record) {
	state, as := cat.Rights()
	if actor, ok := state.Actor(as); ok {
		for _, r := range state.Roles() {
			if actor.Has(r.OID) {
				list = append(list, record{"role_name": text(r.Name)})
			}
		}
	}
	return list
}

// specificName identifies a function in information_schema. It includes the OID, because overloads share their name.
func specificName(p pgdata.Proc) Value {
	return text(p.Name + "_" + strconv.FormatUint(uint64(p.OID), 10))
}

func listRoutines(cat Catalog) []record {
	kinds := map[byte]string{'f': "FUNCTION", 'p': "PROCEDURE"}
	var list []record
	for _, p := range pgdata.Load().Procs {
		rec := record{
			"specific_catalog": cat.databaseName(), "specific_schema": text("pg_catalog"), "specific_name": specificName(p),
			"routine_catalog": cat.databaseName(), "routine_schema": text("pg_catalog"), "routine_name": text(p.Name),
			"data_type": text(datum.TypeName(OID(p.Result))), "external_language": text("INTERNAL"), "is_deterministic": yesNo(p.Volatile == 'i'),
		}
		if kind, ok := kinds[p.Kind]; ok {
			rec["routine_type"] = text(kind)
		}
		list = append(list, rec)
	}
	return list
}

func listParameters(cat Catalog) []record {
	var list []record
	for _, p := range pgdata.Load().Procs {
		for i, t := range p.Args {
			list = append(list, record{
				"specific_catalog": cat.databaseName(), "specific_schema": text("pg_catalog"), "specific_name": specificName(p),
				"ordinal_position": datum.Int(int64(i + 1)), "parameter_mode": text("IN"), "is_result": yesNo(false), "as_locator": yesNo(false),
				"data_type": text(datum.TypeName(OID(t))),
			})
		}
	}
	return list
}

func yesNo(b bool) Value {
	if b {
		return text("YES")
	}
	return text("NO")
}

func listInfoTables(cat Catalog) []record {
	var list []record
	for _, d := range cat.relations() {
		kind := "BASE TABLE"
		if d.Kind == relation.KindView {
			kind = "VIEW"
		}
		list = append(list, record{
			"table_catalog": cat.databaseName(), "table_schema": text(d.Schema), "table_name": text(d.Name), "table_type": text(kind),
			"is_insertable_into": yesNo(d.Schema == "public"), "is_typed": yesNo(false),
		})
	}
	return list
}

func listSchemata(cat Catalog) []record {
	var list []record
	for _, s := range systemSchemas {
		list = append(list, record{"catalog_name": cat.databaseName(), "schema_name": text(s.name), "schema_owner": cat.ownerName(cat.schemaAccess(s.name).Owner)})
	}
	return list
}
