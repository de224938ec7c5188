package pgcatalog

import (
	"context"
	"slices"
	"sync"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/relation"
)

// pg_catalog and information_schema have the columns of PostgreSQL 15. Relations about objects that exist in WALLE are
// filled from the resolver, the session and package pgdata. All other relations are empty. For triggers and rules, an
// empty relation is accurate. For statistics that WALLE does not keep, an empty relation lets a tool show nothing
// instead of failing.

// systemSchemas are the schemas and their OIDs.
var systemSchemas = []struct {
	name string
	oid  OID
}{{"pg_catalog", 11}, {"public", 2200}, {"information_schema", 13000}, {"walle", 13001}}

// SchemaOID is 0 if there is no such schema.
func SchemaOID(name string) OID {
	for _, s := range systemSchemas {
		if s.name == name {
			return s.oid
		}
	}
	return 0
}

func schemaName(oid OID) string {
	for _, s := range systemSchemas {
		if s.oid == oid {
			return s.name
		}
	}
	return ""
}

// record is a row of a system relation, keyed by column name. An omitted column is null, or has its zero value if it
// is NOT NULL.
type record map[string]Value

// lister makes the rows of a system relation.
type lister func(cat Catalog) []record

type relationKey struct{ schema, name string }

// systemDescs are the descriptions of the system relations, by name.
var systemDescs = sync.OnceValue(func() map[relationKey]*relation.Desc {
	m := map[relationKey]*relation.Desc{}
	for _, r := range pgdata.Relations() {
		desc := &relation.Desc{Schema: r.Schema, Name: r.Name, OID: OID(r.OID), Kind: relation.Kind(r.Kind), EntryID: -1, AppendedAt: -1}
		for _, c := range r.Columns {
			desc.Columns = append(desc.Columns, relation.Column{Name: c.Name, Type: OID(c.Type), NotNull: c.NotNull})
		}
		m[relationKey{r.Schema, r.Name}] = desc
	}
	return m
})

// systemRelation returns a relation of pg_catalog or information_schema, nil if PostgreSQL
// has none of that name.
func (cat Catalog) systemRelation(schema, name string) relation.Relation {
	desc := systemDescs()[relationKey{schema, name}]
	if desc == nil {
		return nil
	}
	if rel := cat.slotRelation(desc); rel != nil {
		return rel
	}
	if session, ok := cat.Session.(SessionCounters); ok && name == "pg_sequences" {
		return cat.sequenceStates(desc, session)
	}
	if name == "pg_description" {
		return cat.descriptions(desc)
	}
	if list, ok := systemListers()[relationKey{schema, name}]; ok {
		return &systemTable{desc, cat, list}
	}
	return relation.TableFunc(desc, func(context.Context) ([][]Value, error) {
		if t := Objects(name); t != nil && schema == "pg_catalog" {
			return t.Rows, nil
		}
		return nil, nil
	})
}

// layOut makes a row of each record.
func layOut(d *relation.Desc, list []record, wanted []bool) (rows [][]Value) {
	for _, rec := range list {
		rows = append(rows, rowOf(d, rec, wanted))
	}
	return rows
}

// rowOf converts a record to a row, in the order of the relation's columns. A column that is not marked in wanted
// stays null. If wanted is nil, all columns are filled in.
func rowOf(d *relation.Desc, rec record, wanted []bool) []Value {
	row := make([]Value, len(d.Columns))
	for i := range d.Columns {
		if wanted != nil && !wanted[i] {
			continue
		}
		c := &d.Columns[i]
		v, ok := rec[c.Name]
		if !ok && c.NotNull {
			v = datum.ZeroOf(c.Type)
		}
		row[i] = v
	}
	return row
}

// relations lists the relations of the resolver, then those of the system.
func (cat Catalog) relations() []*relation.Desc {
	if few, ok := cat.Resolver.(*foundRelations); ok {
		return cat.exported(few.found)
	}
	var list []*relation.Desc
	if cat.Resolver != nil {
		for _, rel := range cat.Resolver.Relations() {
			list = append(list, rel.Desc())
		}
	}
	for _, r := range pgdata.Relations() {
		list = append(list, systemDescs()[relationKey{r.Schema, r.Name}])
	}
	return cat.exported(list)
}

// systemByOID are the descriptions of the system relations, by OID.
var systemByOID = sync.OnceValue(func() map[OID]*relation.Desc {
	m := map[OID]*relation.Desc{}
	for _, d := range systemDescs() {
		m[d.OID] = d
	}
	return m
})

// RelationByOID finds a relation or an index, nil if there is none.
func (cat Catalog) RelationByOID(oid OID) *relation.Desc {
	if d := systemByOID()[oid]; d != nil {
		return d
	}
	if cat.Resolver == nil {
		return nil
	}
	if oid&indexBit != 0 {
		if k, ok := cat.IndexByOID(oid); ok {
			return k.index()
		}
		return nil
	}
	rel, ok := cat.Resolver.RelationByOID(oid &^ sequenceBit)
	switch {
	case !ok:
		return nil
	case oid&sequenceBit != 0 && rel.Desc().Counter != nil:
		return counter{rel.Desc()}.sequence()
	case oid&sequenceBit != 0:
		return SequenceOf(rel.Desc())
	}
	return rel.Desc()
}

// Visible reports whether the relation's schema is on the search path, and its bare name finds the relation. Being
// reachable through an alias in public does not count, or tools would list the relation among the streams.
func (cat Catalog) Visible(d *relation.Desc) bool {
	if d.Kind == relation.KindIndex || d.Kind == relation.KindSequence {
		return slices.Contains(cat.SearchPath(), d.Schema)
	}
	rel := cat.Relation("", d.Name)
	return rel != nil && rel.Desc().OID == d.OID && slices.Contains(cat.SearchPath(), d.Schema)
}

func text(s string) Value  { return datum.String(s) }
func oidValue(o OID) Value { return datum.Int(int64(o)) }
func char(c byte) Value    { return text(string([]byte{c})) }

// catalogOID returns the OID of a table of pg_catalog.
func catalogOID(name string) Value {
	return oidValue(systemDescs()[relationKey{"pg_catalog", name}].OID)
}

// systemListers says which system relations have rows.
var systemListers = sync.OnceValue(func() map[relationKey]lister {
	m := map[relationKey]lister{}
	for name, list := range map[string]lister{
		"pg_namespace": listNamespaces, "pg_class": listClasses, "pg_attribute": listAttributes, "pg_attrdef": listDefaults,
		"pg_database": listDatabases, "pg_roles": listRoles, "pg_authid": listAuthID, "pg_user": listUsers, "pg_shadow": listShadow,
		"pg_group": listGroups, "pg_auth_members": listMembers, "pg_db_role_setting": listRoleSettings, "pg_default_acl": listDefaultACLs,
		"pg_settings": listSettings, "pg_tablespace": listTablespaces,
		"pg_tables": listTables, "pg_views": listViews, "pg_cursors": listCursors, "pg_prepared_statements": listPreparedStatements,
		"pg_index": listIndexes, "pg_indexes": listIndexDefs, "pg_constraint": andChecks(listConstraints, check.inConstraints),
		"pg_sequence": listSequences, "pg_depend": listDependencies,
		"pg_timezone_names": listZones, "pg_stat_activity": listActivity, "pg_stat_database": listDatabaseStats,
		"pg_extension": listExtensions, "pg_available_extensions": listAvailableExtensions,
		"pg_available_extension_versions": listAvailableExtensions,
		"pg_stat_ssl":                     listEncryption, "pg_stat_gssapi": listEncryption,
		"pg_publication": forPublications(publication), "pg_publication_rel": forPublications(publicationMember),
		"pg_publication_tables": forPublications(publicationTable),
	} {
		m[relationKey{"pg_catalog", name}] = list
	}
	for _, scope := range []string{"user", "all"} {
		for _, kind := range []string{"pg_stat_", "pg_statio_"} {
			m[relationKey{"pg_catalog", kind + scope + "_tables"}] = tableStats(kind + "all_tables")
			m[relationKey{"pg_catalog", kind + scope + "_indexes"}] = indexStats(kind + "all_indexes")
		}
	}
	for _, name := range []string{"pg_stat_bgwriter", "pg_stat_archiver", "pg_stat_wal"} {
		m[relationKey{"pg_catalog", name}] = func(cat Catalog) []record { return []record{noCounts(cat, name)} }
	}
	for name, list := range map[string]lister{
		"tables": listInfoTables, "columns": listInfoColumns, "schemata": listSchemata,
		"table_constraints": andChecks(listTableConstraints, check.inViews), "key_column_usage": listKeyColumns,
		"check_constraints": andChecks(nil, check.inViews), "sequences": listInfoSequences,
		"table_privileges": listTablePrivileges, "role_table_grants": listTablePrivileges, "enabled_roles": listEnabledRoles,
		"routines": listRoutines, "parameters": listParameters,
		"constraint_column_usage": andChecks(listKeyColumns, check.inColumnUsage), "constraint_table_usage": listTableConstraints,
		"information_schema_catalog_name": func(cat Catalog) []record { return []record{{"catalog_name": cat.databaseName()}} },
	} {
		m[relationKey{"information_schema", name}] = list
	}
	return m
})

func (cat Catalog) databaseName() Value {
	if cat.Session == nil {
		return Value{}
	}
	return text(cat.Session.Database())
}

func (cat Catalog) UserName() Value {
	if cat.Session == nil {
		return text("walle")
	}
	return text(cat.Session.User())
}
