package pgcatalog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

func listAttributes(cat Catalog) []record {
	var list []record
	for _, d := range cat.classes() {
		first := len(list)
		for i, c := range d.Columns {
			t := datum.TypeInfo(c.Type)
			if t == nil {
				continue
			}
			rec := record{
				"attrelid": oidValue(d.OID), "attname": text(c.Name), "attnum": datum.Int(int64(d.Number(i))),
				"atttypid": oidValue(c.Type), "atttypmod": datum.Int(int64(c.Typmod())), "attlen": datum.Int(int64(t.Len)),
				"attbyval": datum.Bool(t.ByVal), "attstorage": char(t.Storage), "attalign": char(t.Align),
				"attnotnull": datum.Bool(c.NotNull), "atthasdef": datum.Bool(defaultOf(d, i) != ""),
				"attstattarget": datum.Int(-1), "attcacheoff": datum.Int(-1), "attislocal": datum.Bool(true),
				"attcollation": oidValue(OID(t.Collation)),
			}
			if isIdentity(d, i) {
				rec["attidentity"] = char('d')
			}
			if t.IsArray() && d.EntryID >= 0 {
				rec["attndims"] = datum.Int(1)
			}
			list = append(list, rec)
		}
		for _, number := range d.Dropped {
			list = slices.Insert(list, first+number-1, droppedAttribute(d, number))
		}
	}
	return list
}

func droppedAttribute(d *relation.Desc, number int) record {
	return record{
		"attrelid": oidValue(d.OID), "attname": text("........pg.dropped." + strconv.Itoa(number) + "........"),
		"attnum": datum.Int(int64(number)), "attisdropped": datum.Bool(true), "attislocal": datum.Bool(true),
		"atttypmod": datum.Int(-1), "attlen": datum.Int(-1), "attcacheoff": datum.Int(-1),
		"attstorage": char('x'), "attalign": char('i'),
	}
}

// isIdentity reports whether column i is shown as a generated id. See defaultOf for shared streams.
func isIdentity(d *relation.Desc, i int) bool { return i == d.EntryID && !d.Shared }

// defaultOf returns the default of column i as SQL; "" if it has none. The columns that an append fills in have one, so
// that a generated model leaves them out. Some tools recognize a generated id only by nextval().
//
// In a shared stream they have none: tools ask for generated columns with RETURNING, which would make every INSERT in a
// transaction block fail. The stream accepts nulls for them instead.
//
// IMPORT FOREIGN SCHEMA can copy these defaults into PostgreSQL, so they name nothing that only WALLE has.
func defaultOf(d *relation.Desc, i int) string {
	switch {
	case d.EntryID < 0 || i > d.AppendedAt:
		return d.Columns[i].Default
	case d.Shared:
		return ""
	case i == d.EntryID:
		return "nextval(NULL::regclass)"
	case i == d.AppendedAt:
		return "clock_timestamp()"
	}
	return "NULL::bigint"
}

// listDefaults lists pg_attrdef. The OID of a row is made of its stream's and the number of its column.
func listDefaults(cat Catalog) []record {
	var list []record
	for _, d := range cat.relations() {
		for i := range d.Columns {
			if value := defaultOf(d, i); value != "" {
				list = append(list, record{"oid": oidValue(d.OID<<11 | OID(d.Number(i))), "adrelid": oidValue(d.OID),
					"adnum": datum.Int(int64(d.Number(i))), "adbin": text(value)})
			}
		}
	}
	return list
}

func listInfoColumns(cat Catalog) []record {
	var list []record
	for _, d := range cat.relations() {
		for i, c := range d.Columns {
			list = append(list, infoColumn(cat, d, i, c))
		}
	}
	return list
}

func infoColumn(cat Catalog, d *relation.Desc, i int, c relation.Column) record {
	rec := record{
		"table_catalog": cat.databaseName(), "table_schema": text(d.Schema), "table_name": text(d.Name),
		"column_name": text(c.Name), "ordinal_position": datum.Int(int64(d.Number(i))), "is_nullable": yesNo(!c.NotNull),
		"data_type": text(datum.TypeName(c.Type)), "udt_catalog": cat.databaseName(), "udt_schema": text("pg_catalog"),
		"dtd_identifier": text(strconv.Itoa(d.Number(i))), "is_self_referencing": yesNo(false), "is_identity": yesNo(false),
		"identity_cycle": yesNo(false), "is_generated": text("NEVER"), "is_updatable": yesNo(d.Schema == "public"),
	}
	if t := datum.TypeInfo(c.Type); t != nil {
		rec["udt_name"] = text(t.Name)
		if t.IsArray() {
			rec["data_type"] = text("ARRAY")
		}
	}
	if value := defaultOf(d, i); value != "" {
		rec["column_default"] = text(value)
	}
	if isIdentity(d, i) {
		rec["is_identity"], rec["identity_generation"] = yesNo(true), text("BY DEFAULT")
		rec["identity_start"], rec["identity_increment"] = text("1"), text("1")
	}
	for name, n := range measuresOf(c.Type, c.Typmod()) {
		rec[name] = datum.Int(int64(n))
	}
	if fields := datum.IntervalFieldNames(c.Typmod()); c.Type == datum.IntervalOID && fields != "" {
		_, modifier, _ := strings.Cut(datum.FormatType(c.Type, c.Typmod()), " ")
		rec["interval_type"] = text(strings.ToUpper(modifier))
	}
	return rec
}

// measuresOf returns the lengths and precisions that information_schema.columns has for a type.
func measuresOf(t OID, typmod int32) map[string]int {
	const precision, radix, scale = "numeric_precision", "numeric_precision_radix", "numeric_scale"
	switch t {
	case datum.Int2OID, datum.Int4OID, datum.Int8OID:
		return map[string]int{precision: 8 * int(datum.TypeSize(t)), radix: 2, scale: 0}
	case datum.Float4OID:
		return map[string]int{precision: 24, radix: 2}
	case datum.Float8OID:
		return map[string]int{precision: 53, radix: 2}
	case datum.NumericOID:
		if typmod < 0 {
			return map[string]int{radix: 10}
		}
		p, _ := datum.NumericTypmod(typmod)
		return map[string]int{precision: p, radix: 10, scale: int(typmod-4) & 0xffff}
	case datum.TextOID, datum.VarcharOID, datum.BPCharOID:
		if typmod < 0 {
			return map[string]int{"character_octet_length": 1 << 30}
		}
		return map[string]int{"character_maximum_length": int(typmod - 4), "character_octet_length": 4 * int(typmod-4)}
	case datum.DateOID:
		return map[string]int{"datetime_precision": 0}
	case datum.TimeOID, datum.TimestampOID, datum.TimestamptzOID, datum.IntervalOID:
		return map[string]int{"datetime_precision": min(int(typmod&0xffff), 6)}
	}
	return nil
}
