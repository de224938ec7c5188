package pgcatalog

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// The catalogs show a stream as a table with a primary key, entry_id, since that is how it
// behaves: no two entries have the same, and one is found without a scan. Tools that map
// tables to objects, or that edit and page through them, ask for such a key.
//
// A unique key is a second constraint. If it is the PRIMARY KEY, entry_id is only UNIQUE. But entry_id stays the
// replica identity, because a key may come again after a trim.

// The OIDs of a constraint and of its index are the stream's with one of these bits.
const (
	indexBit      OID = 1 << 31
	constraintBit OID = 1 << 30
	sequenceBit   OID = 1 << 29     // see sequence.go
	keyBit            = sequenceBit // beside one of the first two: it is on the key, not on entry_id
)

// StreamOID is the OID of the stream to which an index, constraint or sequence belongs.
func StreamOID(oid OID) OID { return oid &^ (indexBit | constraintBit | sequenceBit) }

// Constraint is UNIQUE or PRIMARY KEY on a column of a stream.
type Constraint struct {
	Stream  *relation.Desc
	Column  int
	Primary bool
}

// ConstraintsOf returns the constraint on entry_id, followed by any on the key; nil if the relation is no stream.
func ConstraintsOf(d *relation.Desc) []Constraint {
	switch {
	case d.EntryID < 0:
		return nil
	case d.Unique == nil:
		return []Constraint{{d, d.EntryID, true}}
	}
	return []Constraint{{d, d.EntryID, !d.Unique.Primary}, {d, d.Unique.Column, d.Unique.Primary}}
}

// PrimaryKeyName names the primary key of a stream.
func PrimaryKeyName(stream string) string {
	const suffix = "_pkey"
	return datum.CutName(stream, datum.NameLen-len(suffix)) + suffix
}

// UniqueName names UNIQUE on a column. As in PostgreSQL, the longer part is cut first.
func UniqueName(stream, column string) string {
	const room = datum.NameLen - len("__key")
	forColumn := min(len(column), max(room/2, room-len(stream)))
	return datum.CutName(stream, room-forColumn) + "_" + datum.CutName(column, forColumn) + "_key"
}

// Name is that of the constraint and of its index.
func (k Constraint) Name() string {
	if k.Primary {
		return PrimaryKeyName(k.Stream.Name)
	}
	return UniqueName(k.Stream.Name, k.ColumnName())
}

// ColumnName is not quoted.
func (k Constraint) ColumnName() string { return k.Stream.Columns[k.Column].Name }

// Kind is the constraint's keyword.
func (k Constraint) Kind() string {
	if k.Primary {
		return "PRIMARY KEY"
	}
	return "UNIQUE"
}

// oid returns the OID of the index or of the constraint, depending on the bit.
func (k Constraint) oid(bit OID) OID {
	if k.Column != k.Stream.EntryID {
		bit |= keyBit
	}
	return k.Stream.OID | bit
}

func (k Constraint) index() *relation.Desc {
	column := k.Stream.Columns[k.Column]
	return &relation.Desc{
		Schema: k.Stream.Schema, Name: k.Name(), OID: k.oid(indexBit), Kind: relation.KindIndex,
		Columns: []relation.Column{{Name: column.Name, Type: column.Type, Modifier: column.Modifier}},
		EntryID: -1, AppendedAt: -1, Access: rights.Access{Owner: k.Stream.Access.Owner},
	}
}

// IndexDefinition is the statement that would make the index.
func (k Constraint) IndexDefinition(schema string) string {
	return fmt.Sprintf("CREATE UNIQUE INDEX %s ON %s%s USING btree (%s)",
		datum.QuoteIdent(k.Name()), schema, datum.QuoteIdent(k.Stream.Name), datum.QuoteIdent(k.ColumnName()))
}

func (cat Catalog) constraints() (list []Constraint) {
	for _, d := range cat.relations() {
		list = append(list, ConstraintsOf(d)...)
	}
	return list
}

// indexByName finds the index of that name, nil if there is none.
func (cat Catalog) indexByName(schema, name string) *relation.Desc {
	if cat.Resolver == nil {
		return nil
	}
	if found, ok := cat.find([]Value{text(name)}); ok {
		cat.Resolver = &foundRelations{cat.Resolver, found}
	}
	for _, k := range cat.constraints() {
		if k.Name() == name && (schema == k.Stream.Schema || schema == "" && cat.Visible(k.index())) {
			return k.index()
		}
	}
	return nil
}

// IndexByOID finds a constraint by the OID of its index.
func (cat Catalog) IndexByOID(oid OID) (Constraint, bool) { return cat.constraintByOID(oid, indexBit) }

// ConstraintByOID finds a constraint by its own OID.
func (cat Catalog) ConstraintByOID(oid OID) (Constraint, bool) {
	return cat.constraintByOID(oid, constraintBit)
}

func (cat Catalog) constraintByOID(oid, bit OID) (Constraint, bool) {
	if d := cat.RelationByOID(StreamOID(oid)); d != nil {
		for _, k := range ConstraintsOf(d) {
			if k.oid(bit) == oid {
				return k, true
			}
		}
	}
	return Constraint{}, false
}

// hasOtherPrimaryKey reports whether the replica identity of a stream is not its primary key.
func hasOtherPrimaryKey(stream *relation.Desc) bool {
	return stream.Unique != nil && stream.Unique.Primary
}

// operatorClass returns the default class of B-trees for the type of a key.
func operatorClass(t OID) OID {
	if t == datum.VarcharOID {
		t = datum.TextOID
	}
	classes := Objects("pg_opclass")
	row := classes.Rows[slices.IndexFunc(classes.Rows, func(row []Value) bool {
		return OID(classes.Field(row, "opcintype").Int()) == t && classes.Field(row, "opcmethod").Int() == btreeOID &&
			classes.Field(row, "opcdefault").Bool()
	})]
	return OID(row[0].Int())
}

func listIndexes(cat Catalog) []record {
	vector := func(t, v OID) Value { return datum.VectorValue(t, []Value{oidValue(v)}) }
	yes, classes := datum.Bool(true), make(map[OID]OID)
	var list []record
	for _, k := range cat.constraints() {
		t := k.Stream.Columns[k.Column].Type
		if classes[t] == 0 {
			classes[t] = operatorClass(t)
		}
		list = append(list, record{
			"indexrelid": oidValue(k.oid(indexBit)), "indrelid": oidValue(k.Stream.OID), "indnatts": datum.Int(1), "indnkeyatts": datum.Int(1),
			"indisunique": yes, "indisprimary": datum.Bool(k.Primary), "indimmediate": yes, "indisvalid": yes, "indisready": yes, "indislive": yes,
			"indisreplident": datum.Bool(!k.Primary && hasOtherPrimaryKey(k.Stream)),
			"indkey":         vector(datum.Int2OID, OID(k.Column+1)), "indcollation": vector(datum.OIDOID, OID(datum.TypeInfo(t).Collation)),
			"indclass": vector(datum.OIDOID, classes[t]), "indoption": vector(datum.Int2OID, 0),
		})
	}
	return list
}

func listIndexDefs(cat Catalog) []record {
	var list []record
	for _, k := range cat.constraints() {
		list = append(list, record{"schemaname": text(k.Stream.Schema), "tablename": text(k.Stream.Name), "indexname": text(k.Name()),
			"indexdef": text(k.IndexDefinition(datum.QuoteIdent(k.Stream.Schema) + "."))})
	}
	return list
}

func listConstraints(cat Catalog) []record {
	var list []record
	for _, k := range cat.constraints() {
		kind := byte('u')
		if k.Primary {
			kind = 'p'
		}
		list = append(list, record{
			"oid": oidValue(k.oid(constraintBit)), "conname": text(k.Name()), "connamespace": oidValue(SchemaOID(k.Stream.Schema)),
			"contype": char(kind), "convalidated": datum.Bool(true), "conrelid": oidValue(k.Stream.OID), "conindid": oidValue(k.oid(indexBit)),
			"confupdtype": char(' '), "confdeltype": char(' '), "confmatchtype": char(' '), "conislocal": datum.Bool(true),
			"connoinherit": datum.Bool(true), "conkey": datum.ArrayValue(datum.NewArray(datum.Int2OID, []Value{datum.Int(int64(k.Column + 1))})),
		})
	}
	return list
}
