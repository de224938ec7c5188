package pgcatalog

import (
	"context"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// Each stream is shown as a publication, which has the stream's name and OID.

// IsPublished reports whether a relation is a stream.
func IsPublished(d *relation.Desc) bool {
	return d != nil && d.Kind == relation.KindTable && d.EntryID >= 0
}

// ReplicaIdentity returns the OID of the index by which subscribers tell the rows of a stream apart. It is null for
// a table without a primary key.
func ReplicaIdentity(stream *relation.Desc) Value {
	for _, k := range (Catalog{}).shownIndexes(stream) {
		if k.Primary || !stream.IsListedAsTable() {
			return oidValue(k.oid(indexBit))
		}
	}
	return datum.Null
}

// forPublications returns a lister that makes one record for each stream.
func forPublications(describe func(*relation.Desc) record) lister {
	return func(cat Catalog) (list []record) {
		for _, d := range cat.relations() {
			if IsPublished(d) && !cat.exports() {
				list = append(list, describe(d))
			}
		}
		return list
	}
}

func publication(d *relation.Desc) record {
	return record{"oid": oidValue(d.OID), "pubname": text(d.Name), "pubowner": oidValue(OID(accessTo(d).Owner)),
		"pubinsert": datum.Bool(true)}
}

func publicationMember(d *relation.Desc) record {
	return record{"oid": oidValue(d.OID), "prpubid": oidValue(d.OID), "prrelid": oidValue(d.OID)}
}

func publicationTable(d *relation.Desc) record {
	name := func(c relation.Column) Value { return text(c.Name) }
	return record{"pubname": text(d.Name), "schemaname": text(d.Schema), "tablename": text(d.Name),
		"attnames": datum.ArrayOf(datum.NameOID, d.Columns[d.Unlisted():], name)}
}

// checkSubscription lets the session refuse a query for the tables of some publications. CREATE SUBSCRIPTION sends
// that query before it creates anything, and shows an error to its user. Any later error would reach only the
// subscriber's log.
func (t *systemTable) checkSubscription(ctx context.Context, keys []relation.IndexKey) error {
	s, ok := t.cat.Session.(SessionSlots)
	if !ok || t.desc.Name != "pg_publication_tables" || len(keys) == 0 || t.desc.Columns[keys[0].Column].Name != "pubname" {
		return nil
	}
	var names []string
	for _, v := range keys[0].Values {
		names = append(names, v.Str())
	}
	if len(names) == 0 {
		return nil
	}
	return s.CheckPublications(ctx, names)
}
