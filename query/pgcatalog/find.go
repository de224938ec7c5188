package pgcatalog

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// Most catalog queries of tools ask about a single relation. If a condition gives the relation's name or OID, only the
// rows of that relation are built.

// relationColumns are the catalog columns that identify the relation to which a row belongs. They hold the name of the
// relation or of its index, or an OID that is derived from the relation's OID.
var relationColumns = map[string]bool{
	"oid": true, "relid": true, "attrelid": true, "indrelid": true, "indexrelid": true, "conrelid": true, "conindid": true,
	"adrelid": true, "prrelid": true, "prpubid": true, "pubname": true, "seqrelid": true, "refobjid": true,
	"relname": true, "conname": true, "tablename": true, "viewname": true, "indexname": true, "table_name": true, "constraint_name": true,
}

// systemTable is a relation of pg_catalog or information_schema.
type systemTable struct {
	desc *relation.Desc
	cat  Catalog
	list lister
}

func (t *systemTable) Desc() *relation.Desc { return t.desc }

// HasIndex implements relation.Indexed.
func (t *systemTable) HasIndex(column int) bool {
	name := t.desc.Columns[column].Name
	if name == "oid" { // a stream's OID cannot be recovered from that of a default or a check
		return t.desc.Name != "pg_attrdef" && t.desc.Name != "pg_constraint"
	}
	return relationColumns[name]
}

func (t *systemTable) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	if err := t.checkSubscription(ctx, spec.Keys); err != nil {
		return nil, err
	}
	cat := t.cat
	if at := slices.IndexFunc(t.desc.Columns, func(c relation.Column) bool { return c.Name == "reloptions" }); at >= 0 {
		cat.withoutOptions = spec.Columns != nil && !spec.Columns[at]
	}
	if cat.Resolver != nil && len(spec.Keys) > 0 && !t.asksForChecks(spec.Keys[0]) {
		if found, ok := cat.find(spec.Keys[0].Values); ok {
			cat.Resolver = &foundRelations{cat.Resolver, found}
		}
	}
	return relation.TableFunc(t.desc, func(context.Context) ([][]Value, error) {
		list := t.list(cat)
		return layOut(t.desc, list, spec.Columns), t.cat.doubt()
	}).Scan(ctx, spec)
}

// asksForChecks reports whether a key asks for the constraints without an index, which may belong to any relation.
func (t *systemTable) asksForChecks(key relation.IndexKey) bool {
	isZero := func(v Value) bool { return v.Int() == 0 }
	return t.desc.Columns[key.Column].Name == "conindid" && slices.ContainsFunc(key.Values, isZero)
}

// foundRelations is a resolver that lists only the relations which a query has asked for. A lister that uses it builds
// only their rows.
type foundRelations struct {
	relation.Resolver
	found []*relation.Desc
}

// keysOfStreams returns the keys that narrow a scan of walle.streams to the relations that were found. The first
// column of walle.streams is the stream's name.
func (cat Catalog) keysOfStreams() []relation.IndexKey {
	few, ok := cat.Resolver.(*foundRelations)
	if !ok {
		return nil
	}
	var names []Value
	for _, d := range few.found {
		names = append(names, text(d.Name))
	}
	return []relation.IndexKey{{Column: 0, Values: names}}
}

// StreamsOfIndex lists the stream names from which the name of an automatic index or a sequence may have been derived.
func StreamsOfIndex(name string) (streams []string) {
	if stream, ok := strings.CutSuffix(name, "_pkey"); ok {
		return []string{stream}
	}
	if strings.HasSuffix(name, "_key") || strings.HasSuffix(name, "_idx") || strings.HasSuffix(name, pgname.SequenceSuffix) {
		// Such a name consists of the stream's name, the column's name, and the suffix. Both names may contain
		// underscores, so the stream's name may end at any of them.
		for i, c := range name[:len(name)-len("_key")] {
			if c == '_' {
				streams = append(streams, name[:i])
			}
		}
	}
	return streams
}

// find returns the relations to which the given OIDs or names belong. ok is false if the values are not enough to
// determine them.
func (cat Catalog) find(values []Value) (found []*relation.Desc, ok bool) {
	var oids []OID
	var names []string
	for _, v := range values {
		switch v.Kind() {
		case datum.KindNull:
		case datum.KindString:
			streams := StreamsOfIndex(v.Str())
			if streams != nil && len(v.Str()) > datum.NameLen-2*utf8.UTFMax {
				return nil, false // the name of the stream may have been cut
			}
			names = append(append(names, v.Str()), streams...)
		default:
			oid := OID(v.Int())
			if _, created := CreatedIndexID(oid); !created {
				oid = StreamOID(oid)
			}
			oids = append(oids, oid)
		}
	}
	slices.Sort(oids)
	slices.Sort(names)
	oids, names = slices.Compact(oids), slices.Compact(names)
	for _, rel := range cat.Resolver.Find(oids, names) {
		found = append(found, rel.Desc())
	}
	for _, oid := range oids {
		if d := systemByOID()[oid]; d != nil {
			found = append(found, d)
		}
	}
	for _, name := range names {
		for _, schema := range []string{"pg_catalog", "information_schema"} {
			if d := systemDescs()[relationKey{schema, name}]; d != nil {
				found = append(found, d)
			}
		}
	}
	return found, true
}
