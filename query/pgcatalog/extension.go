package pgcatalog

import (
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
)

const statementsName, statementsOID = "pg_stat_statements", 15001

// extensions lists the extensions, which are all built in. They have the same versions as in PostgreSQL 15, because
// monitoring tools choose their queries by the version. Their OIDs are so low that pg_dump leaves them out.
var extensions = []struct {
	oid                            OID
	name, schema, version, comment string
}{
	{statementsOID, statementsName, "public", "1.10", "statistics of the statements that this node has run"},
	{15002, "uuid-ossp", "public", "1.1", "uuid_generate_v4(), as another name of gen_random_uuid()"},
	{15003, "pgcrypto", "public", "1.3", "only gen_random_uuid()"},
	{15004, "plpgsql", "pg_catalog", "1.0", "only its name, which schema files state: there are no procedures"},
}

func listExtensions(Catalog) (list []record) {
	for _, e := range extensions {
		list = append(list, record{"oid": oidValue(e.oid), "extname": text(e.name), "extversion": text(e.version),
			"extowner": oidValue(OID(rights.Bootstrap)), "extnamespace": oidValue(SchemaOID(e.schema))})
	}
	return list
}

func describeExtension(oid OID) Value {
	for _, e := range extensions {
		if e.oid == oid {
			return text("extension " + e.name)
		}
	}
	return datum.Null
}

// extensionMembers returns the rows of pg_depend for the objects of pg_stat_statements.
func extensionMembers(cat Catalog) (list []record) {
	add := func(catalog string, object OID) {
		list = append(list, record{"classid": catalogOID(catalog), "objid": oidValue(object), "deptype": char('e'),
			"refclassid": catalogOID("pg_extension"), "refobjid": oidValue(statementsOID)})
	}
	add("pg_proc", OID(pgdata.Load().ProcsByName(statementsName + "_reset")[0].OID))
	if cat.Resolver == nil {
		return list
	}
	for _, name := range []string{statementsName, statementsName + "_info"} {
		if view, ok := cat.Resolver.Relation("walle", name); ok {
			add("pg_class", view.Desc().OID)
		}
	}
	return list
}

// listAvailableExtensions lists pg_available_extensions and pg_available_extension_versions.
func listAvailableExtensions(Catalog) (list []record) {
	for _, e := range extensions {
		version, no := text(e.version), datum.Bool(false)
		list = append(list, record{"name": text(e.name), "comment": text(e.comment),
			"version": version, "default_version": version, "installed_version": version,
			"installed": datum.Bool(true), "superuser": no, "trusted": no, "relocatable": no})
	}
	return list
}

// AvailableExtensions returns the given columns of pg_available_extensions or pg_available_extension_versions, for the
// functions on which those views are based.
func (cat Catalog) AvailableExtensions(columns []string) (rows [][]Value) {
	for _, rec := range listAvailableExtensions(cat) {
		var row []Value
		for _, name := range columns {
			row = append(row, rec[name])
		}
		rows = append(rows, row)
	}
	return rows
}
