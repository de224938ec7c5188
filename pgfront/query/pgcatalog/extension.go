package pgcatalog

import (
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/pgdata"
)

// The only extension is built in. It has the version of PostgreSQL 15, by which monitors choose its columns.
const (
	extensionName    = "pg_stat_statements"
	extensionVersion = "1.10"
	extensionOID     = 15001
)

func listExtensions(Catalog) []record {
	return []record{{"oid": oidValue(extensionOID), "extname": text(extensionName), "extversion": text(extensionVersion),
		"extowner": oidValue(OID(rights.Bootstrap)), "extnamespace": oidValue(SchemaOID("public"))}}
}

// extensionMembers returns the rows of pg_depend for the objects of the extension.
func extensionMembers(cat Catalog) (list []record) {
	add := func(catalog string, object OID) {
		list = append(list, record{"classid": catalogOID(catalog), "objid": oidValue(object), "deptype": char('e'),
			"refclassid": catalogOID("pg_extension"), "refobjid": oidValue(extensionOID)})
	}
	add("pg_proc", OID(pgdata.Load().ProcsByName(extensionName + "_reset")[0].OID))
	if cat.Resolver == nil {
		return list
	}
	for _, name := range []string{extensionName, extensionName + "_info"} {
		if view, ok := cat.Resolver.Relation("walle", name); ok {
			add("pg_class", view.Desc().OID)
		}
	}
	return list
}

// listAvailableExtensions is of pg_available_extensions and pg_available_extension_versions.
func listAvailableExtensions(Catalog) []record {
	version, no := text(extensionVersion), datum.Bool(false)
	return []record{{"name": text(extensionName), "comment": text("statistics of the statements that this node has run"),
		"version": version, "default_version": version, "installed_version": version,
		"installed": datum.Bool(true), "superuser": no, "trusted": no, "relocatable": no}}
}

// AvailableExtension returns some columns of those two views, for the functions behind them.
func (cat Catalog) AvailableExtension(columns []string) (row []Value) {
	rec := listAvailableExtensions(cat)[0]
	for _, name := range columns {
		row = append(row, rec[name])
	}
	return row
}
