package pgcatalog

import (
	"hash/crc32"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

func listNamespaces(cat Catalog) []record {
	var list []record
	for _, s := range systemSchemas {
		if s.name == "walle" && cat.exports() {
			continue
		}
		access := cat.schemaAccess(s.name)
		if s.name == "pg_catalog" && cat.exports() {
			access.ACL = nil // otherwise the dump would contain a GRANT on pg_catalog
		}
		list = append(list, record{"oid": oidValue(s.oid), "nspname": text(s.name), "nspowner": oidValue(OID(access.Owner)), "nspacl": cat.ACL(access.ACL)})
	}
	return list
}

// classes returns the relations that pg_class lists. Each stream is followed by its sequence and its indexes.
func (cat Catalog) classes() []*relation.Desc {
	var list []*relation.Desc
	for _, d := range cat.relations() {
		list = append(list, d)
		if d.Counter != nil {
			list = append(list, counter{d}.sequence())
		}
		for _, k := range cat.shownIndexes(d) {
			list = append(list, k.index())
		}
	}
	return list
}

func hasIndexes(d *relation.Desc) bool {
	return d.EntryID >= d.Unlisted() || d.Key != nil || d.Indexes != nil
}

// heapOID is the access method of tables.
const heapOID = 2

func listClasses(cat Catalog) []record {
	var list []record
	for _, d := range cat.classes() {
		identity := byte('d') // relreplident: the default for a stream, and 'n' for other relations
		if d.Kind != relation.KindTable || d.Schema != "public" {
			identity = 'n'
		} else if hasOtherPrimaryKey(d) {
			identity = 'i'
		}
		method := methodOIDs[d.Method]
		if d.Kind == relation.KindTable {
			method = heapOID
		}
		access := accessTo(d)
		list = append(list, record{
			"oid": oidValue(d.OID), "relname": text(d.Name), "relnamespace": oidValue(SchemaOID(d.Schema)),
			"relowner": oidValue(OID(access.Owner)), "relacl": cat.ACL(access.ACL), "relam": oidValue(method), "relkind": char(byte(d.Kind)),
			"relnatts": datum.Int(int64(len(d.Columns) + len(d.Dropped) - d.Unlisted())), "relhasindex": datum.Bool(hasIndexes(d)),
			"relchecks":      datum.Int(int64(len(cat.checksOf(d)))),
			"relpersistence": char('p'), "relreplident": char(identity), "relispopulated": datum.Bool(true),
			"reltuples": datum.Float(-1), "reloptions": cat.options(d),
		})
	}
	return list
}

func (cat Catalog) options(d *relation.Desc) Value {
	if s, ok := cat.Session.(SessionStreams); ok && d.EntryID >= 0 && !cat.withoutOptions && !cat.exports() {
		if options := s.StreamOptions(d.OID); options != nil {
			return datum.TextArray(options)
		}
	}
	return datum.Null
}

// DatabaseOID is the OID of the database that the session is connected to.
const DatabaseOID = 16384

func listDatabases(cat Catalog) []record {
	var names []string
	if cat.Resolver != nil {
		names = cat.Resolver.Databases()
	}
	state, _ := cat.Rights()
	var list []record
	for i, name := range names {
		oid := OID(DatabaseOID)
		if i > 0 { // another cluster, whose OID must not change when clusters are added or removed
			oid = 1<<30 + OID(crc32.ChecksumIEEE([]byte(name))>>2)
		}
		list = append(list, record{
			"oid": oidValue(oid), "datname": text(name), "datdba": oidValue(OID(state.Database.Owner)), "datacl": cat.ACL(state.Database.ACL), "encoding": datum.Int(6),
			"datlocprovider": char('c'), "datallowconn": datum.Bool(true), "datconnlimit": datum.Int(-1), "dattablespace": oidValue(1663),
			"datcollate": text("C"), "datctype": text("C.UTF-8"),
		})
	}
	return list
}

func listTablespaces(Catalog) []record {
	return []record{
		{"oid": oidValue(1663), "spcname": text("pg_default"), "spcowner": oidValue(OID(rights.Bootstrap))},
		{"oid": oidValue(1664), "spcname": text("pg_global"), "spcowner": oidValue(OID(rights.Bootstrap))},
	}
}

func listTables(cat Catalog) []record { return listOfKind(cat, relation.KindTable, "table") }
func listViews(cat Catalog) []record  { return listOfKind(cat, relation.KindView, "view") }

func listOfKind(cat Catalog, kind relation.Kind, word string) []record {
	var list []record
	for _, d := range cat.relations() {
		if d.Kind != kind {
			continue
		}
		list = append(list, record{
			"schemaname": text(d.Schema), word + "name": text(d.Name), word + "owner": cat.ownerName(accessTo(d).Owner),
			"hasindexes": datum.Bool(hasIndexes(d)), "hasrules": datum.Bool(false), "hastriggers": datum.Bool(false), "rowsecurity": datum.Bool(false),
		})
	}
	return list
}
