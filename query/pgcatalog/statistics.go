package pgcatalog

import (
	"context"
	"net/netip"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// listActivity lists pg_stat_activity. Its rows are those of walle.sessions, with PostgreSQL's column names.
func listActivity(cat Catalog) []record {
	var list []record
	for _, row := range cat.rowsOf("sessions") {
		rec := record{
			"datid": oidValue(cat.databaseOID(row["database"])), "datname": row["database"], "pid": row["pid"], "usesysid": cat.sessionRole(row["user_name"]),
			"usename": row["user_name"], "application_name": row["application_name"], "backend_start": row["started_at"],
			"state": row["state"], "state_change": row["state_since"], "query_start": row["state_since"], "query": row["statement"],
			"backend_type": text("client backend"), "query_id": row["query_id"],
		}
		if row["state"].Str() == "waiting for memory" { // PostgreSQL has no such state
			rec["state"], rec["wait_event_type"], rec["wait_event"] = text("active"), text("IPC"), text("Memory")
		}
		rec.setClient(row["client_addr"].Str())
		list = append(list, rec)
	}
	return list
}

func (rec record) setClient(address string) {
	if client, err := netip.ParseAddrPort(address); err == nil {
		host := netip.PrefixFrom(client.Addr(), client.Addr().BitLen())
		rec["client_addr"], rec["client_port"] = datum.Inet(host), datum.Int(int64(client.Port()))
	}
}

// noCounts returns a row of a statistics relation with all counters at 0. Dashboards show differences, so a counter
// that never changes shows as no activity.
func noCounts(cat Catalog, relation string) record {
	rec := record{}
	if cat.Session != nil {
		rec["stats_reset"] = datum.Time(cat.Session.ServerStart())
	}
	for _, c := range systemDescs()[relationKey{"pg_catalog", relation}].Columns {
		if c.Type == datum.Int8OID || c.Type == datum.Float8OID {
			rec[c.Name] = datum.ZeroOf(c.Type)
		}
	}
	return rec
}

// listDatabaseStats lists pg_stat_database, with the number of sessions and the number of appended entries.
func listDatabaseStats(cat Catalog) []record {
	appended := int64(0)
	for _, row := range cat.rowsOf("streams") {
		appended += cat.inserted(row).Int()
	}
	var list []record
	for i, db := range listDatabases(cat) {
		rec := noCounts(cat, "pg_stat_database")
		rec["datid"], rec["datname"] = db["oid"], db["datname"]
		if i == 0 { // each later database is another cluster, which has its own sessions and entries
			cat.setSinceReset(rec)
			rec["tup_inserted"], rec["numbackends"] = datum.Int(appended), datum.Int(int64(len(cat.rowsOf("sessions"))))
		}
		list = append(list, rec)
	}
	return list
}

// listEncryption lists pg_stat_ssl and pg_stat_gssapi.
func listEncryption(cat Catalog) []record {
	var list []record
	for _, row := range cat.rowsOf("sessions") {
		if row["client_addr"].IsNull() {
			continue // the session belongs to another role
		}
		no := datum.Bool(false)
		rec := record{"pid": row["pid"], "ssl": no, "gss_authenticated": no, "encrypted": no}
		if version := row["tls_version"]; !version.IsNull() {
			rec["ssl"], rec["version"], rec["cipher"] = datum.Bool(true), version, row["tls_cipher"]
		}
		list = append(list, rec)
	}
	return list
}

// tableStats returns a lister that shows the streams in a statistics view of tables. It fills in the number of
// entries, because tools look there for the size of a table.
func tableStats(relation string) lister {
	return func(cat Catalog) []record {
		var list []record
		for _, row := range cat.rowsOf("streams", cat.keysOfStreams()...) {
			rel, ok := cat.Resolver.Relation("public", row["name"].Str())
			if !ok {
				continue
			}
			rec := noCounts(cat, relation)
			rec["relid"], rec["schemaname"], rec["relname"] = oidValue(rel.Desc().OID), text("public"), row["name"]
			indexScans := int64(0)
			for _, k := range cat.shownIndexes(rel.Desc()) {
				indexScans += cat.scans(k.oid(indexBit))
			}
			rec["seq_scan"], rec["idx_scan"] = datum.Int(cat.scans(rel.Desc().OID)), datum.Int(indexScans)
			rec["n_tup_ins"] = cat.inserted(row)
			rec["n_live_tup"] = datum.Int(max(row["tail_entry_id"].Int()-row["first_entry_id"].Int()+1, 0))
			list = append(list, rec)
		}
		return list
	}
}

// indexStats returns a lister that shows the indexes of all streams in a statistics view of indexes.
func indexStats(relation string) lister {
	return func(cat Catalog) []record {
		var list []record
		for _, k := range cat.indexes() {
			rec := noCounts(cat, relation)
			rec["relid"], rec["schemaname"], rec["relname"] = oidValue(k.Stream.OID), text(k.Stream.Schema), text(k.Stream.Name)
			rec["indexrelid"], rec["indexrelname"] = oidValue(k.oid(indexBit)), text(k.Name())
			rec["idx_scan"] = datum.Int(cat.scans(k.oid(indexBit)))
			list = append(list, rec)
		}
		return list
	}
}

// rowsOf reads a relation of the schema walle. It is only for relations whose rows this node has locally.
func (cat Catalog) rowsOf(name string, keys ...relation.IndexKey) []record {
	if cat.Resolver == nil {
		return nil
	}
	rel, ok := cat.Resolver.Relation("walle", name)
	if !ok {
		return nil
	}
	ctx := context.Background()
	rows, err := rel.Scan(ctx, relation.ScanSpec{Entries: relation.FullSpan(), AppendedAt: relation.FullSpan(), Keys: keys})
	if err != nil {
		return nil
	}
	defer rows.Close()
	var list []record
	for rows.Next(ctx) {
		rec := record{}
		for i, c := range rel.Desc().Columns {
			rec[c.Name] = rows.Row()[i]
		}
		list = append(list, rec)
	}
	return list
}

// IsElsewhere reports whether a database, given by its name or OID, is another cluster.
func (cat Catalog) IsElsewhere(database Value) bool {
	for i, db := range listDatabases(cat) {
		same := db["oid"].Int() == database.Int()
		if database.Kind() == datum.KindString {
			same = db["datname"].Str() == database.Str()
		}
		if same {
			s, ok := cat.Session.(SessionAlias)
			return i > 0 && (!ok || s.OwnDatabase() != db["datname"].Str())
		}
	}
	return false
}

func (cat Catalog) databaseOID(name Value) OID {
	for _, db := range listDatabases(cat) {
		if db["datname"].Str() == name.Str() {
			return OID(db["oid"].Int())
		}
	}
	return 0
}
