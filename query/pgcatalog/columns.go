package pgcatalog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

func listAttributes(cat Catalog) []record {
	var list []record
	for _, d := range cat.classes() {
		first := len(list)
		for i, c := range d.Columns {
			t := datum.TypeInfo(c.Type)
			if t == nil || i < d.Unlisted() {
				continue
			}
			rec := record{
				"attrelid": oidValue(d.OID), "attname": text(c.Name), "attnum": datum.Int(int64(d.Attnum(i))),
				"atttypid": oidValue(c.Type), "atttypmod": datum.Int(int64(c.Typmod())), "attlen": datum.Int(int64(t.Len)),
				"attbyval": datum.Bool(t.ByVal), "attstorage": char(t.Storage), "attalign": char(t.Align),
				"attnotnull": datum.Bool(cat.isNotNull(d, i)), "atthasdef": datum.Bool(cat.defaultOf(d, i) != ""),
				"attstattarget": datum.Int(-1), "attcacheoff": datum.Int(-1), "attislocal": datum.Bool(true),
				"attcollation": oidValue(OID(t.Collation)), "atthasmissing": datum.Bool(c.Added),
			}
			if identity := cat.identityOf(d, i); identity != 0 {
				rec["attidentity"] = char(identity)
			}
			if t.IsArray() && d.EntryID >= 0 {
				rec["attndims"] = datum.Int(1)
			}
			list = append(list, rec)
		}
		for _, number := range d.Dropped {
			number = d.AttnumOf(number)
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

// identityOf returns attidentity, which is 0 unless column i is shown as a generated id. See defaultOf for shared streams.
func (cat Catalog) identityOf(d *relation.Desc, i int) byte {
	switch {
	case d.Counter != nil && d.Counter.Column == i:
		return d.Counter.Identity
	case i == d.EntryID && !d.Shared && !cat.exports():
		return 'd'
	}
	return 0
}

// isNotNull reports whether column i is shown as NOT NULL. In a shared stream, term and appended_at are shown as
// nullable. They show no default there (see defaultOf), so NOT NULL would make tools demand values for them. INSERT
// refuses such values. Only pg_dump sees the two columns as NOT NULL.
func (cat Catalog) isNotNull(d *relation.Desc, i int) bool {
	if d.Shared && d.EntryID < i && i <= d.AppendedAt {
		return cat.exports()
	}
	return d.Columns[i].NotNull
}

// defaultOf returns the default of column i as SQL, or "" if it has none. The columns that an append fills in show a
// default, so that a generated model omits them from INSERT. Some tools recognize a generated id only by nextval().
//
// In a shared stream, those columns show no default. Otherwise tools would ask for their values with RETURNING. The
// values exist only after the commit, so every INSERT in a transaction block would fail. Instead, the stream accepts
// nulls for those columns.
//
// IMPORT FOREIGN SCHEMA can copy these defaults into PostgreSQL, so they must not use anything that only WALLE has.
func (cat Catalog) defaultOf(d *relation.Desc, i int) string {
	switch {
	case d.Counter != nil && d.Counter.Column == i && d.Counter.Identity == 0:
		return counter{d}.nextValue(cat)
	case d.Columns[i].Default != "" && cat.exports() && !isPortable(d.Columns[i].Default):
		return ""
	case d.EntryID < 0 || i > d.AppendedAt:
		return d.Columns[i].Default
	case d.Shared, cat.exports():
		return ""
	case i == d.EntryID:
		return "nextval(NULL::regclass)"
	case i == d.AppendedAt:
		return "clock_timestamp()"
	}
	return "NULL::bigint"
}

// defaultOID returns the OID of a row of pg_attrdef.
func defaultOID(d *relation.Desc, i int) OID { return d.OID<<11 | OID(d.Number(i)) }

// listDefaults lists pg_attrdef.
func listDefaults(cat Catalog) []record {
	var list []record
	for _, d := range cat.relations() {
		for i := range d.Columns {
			if value := cat.defaultOf(d, i); value != "" {
				list = append(list, record{"oid": oidValue(defaultOID(d, i)), "adrelid": oidValue(d.OID),
					"adnum": datum.Int(int64(d.Attnum(i))), "adbin": text(value)})
			}
		}
	}
	return list
}

func listInfoColumns(cat Catalog) []record {
	var list []record
	for _, d := range cat.relations() {
		for i, c := range d.Columns[d.Unlisted():] {
			list = append(list, infoColumn(cat, d, d.Unlisted()+i, c))
		}
	}
	return list
}

func infoColumn(cat Catalog, d *relation.Desc, i int, c relation.Column) record {
	rec := record{
		"table_catalog": cat.databaseName(), "table_schema": text(d.Schema), "table_name": text(d.Name),
		"column_name": text(c.Name), "ordinal_position": datum.Int(int64(d.Attnum(i))), "is_nullable": yesNo(!cat.isNotNull(d, i)),
		"data_type": text(datum.TypeName(c.Type)), "udt_catalog": cat.databaseName(), "udt_schema": text("pg_catalog"),
		"dtd_identifier": text(strconv.Itoa(d.Attnum(i))), "is_self_referencing": yesNo(false), "is_identity": yesNo(false),
		"identity_cycle": yesNo(false), "is_generated": text("NEVER"), "is_updatable": yesNo(d.Schema == "public"),
	}
	if t := datum.TypeInfo(c.Type); t != nil {
		rec["udt_name"] = text(t.Name)
		if t.IsArray() {
			rec["data_type"] = text("ARRAY")
		}
	}
	if value := cat.defaultOf(d, i); value != "" {
		rec["column_default"] = text(value)
	}
	if identity := cat.identityOf(d, i); identity != 0 {
		rec["is_identity"], rec["identity_generation"] = yesNo(true), text("BY DEFAULT")
		rec["identity_start"], rec["identity_increment"] = text("1"), text("1")
		if identity == 'a' {
			rec["identity_generation"] = text("ALWAYS")
		}
		if d.Counter != nil {
			rec["identity_start"] = decimal(d.Counter.Start)
			rec["identity_minimum"], rec["identity_maximum"] = decimal(1), decimal(counter{d}.maximum())
		}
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
