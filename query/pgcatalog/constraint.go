package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// The catalogs show a stream as a table with the primary key entry_id, since it behaves like one: the id is unique,
// and an entry is found by it without a scan. ORMs, and tools that edit or page through tables, need such a key.
//
// A stream's key is shown as a second index. In a shared stream, that index is also a constraint: on the key alone if
// the key is unique, and otherwise on the key and the version. If the key is the PRIMARY KEY, entry_id is shown as
// UNIQUE. entry_id remains the replica identity even then, because a key can occur again after a trim.
//
// A table shows only the keys that it has declared. Its unique keys other than the main one are called further keys.

// The OID of a constraint or of its index is the stream's OID with one of these bits set.
const (
	indexBit      OID = 1 << 31
	constraintBit OID = 1 << 30
	sequenceBit   OID = 1 << 29     // see sequence.go
	keyBit            = sequenceBit // with indexBit or constraintBit: the object is on the key, not on entry_id

	createdBits = indexBit | constraintBit // an index of CREATE INDEX: the other bits are its relation.Index.ID
	// furtherBits are the bits in which the OID of a further key's constraint differs from the OID of its index. So
	// such a constraint has neither indexBit nor constraintBit, unlike all other rows of pg_constraint.
	furtherBits = createdBits | keyBit
)

// StreamOID is the OID of the stream to which an index, constraint or sequence belongs.
func StreamOID(oid OID) OID { return oid &^ (indexBit | constraintBit | sequenceBit) }

// Index is an index of a stream.
type Index struct {
	Stream  *relation.Desc
	Columns []int
	Unique  bool
	Primary bool
	Created []relation.Index     // for an index of CREATE INDEX, one for each column; an expression has column -1
	Further *relation.FurtherKey // set if the index belongs to a further key
}

func (k Index) isConstraint() bool { return k.Unique && (k.Further == nil || k.Further.Constraint) }

// IndexesOf returns the index on entry_id, followed by the index on the key if there is one. It returns nil if the
// relation is not a stream.
func IndexesOf(d *relation.Desc) []Index {
	if d.EntryID < 0 {
		return nil
	}
	list := []Index{{Stream: d, Columns: []int{d.EntryID}, Unique: true, Primary: !d.IsListedAsTable() && !hasOtherPrimaryKey(d)}}
	switch key := d.Key; {
	case key == nil:
		return list
	case key.Version == 0 || key.Unique:
		return append(list, Index{Stream: d, Columns: []int{key.Column}, Unique: key.Unique, Primary: key.Primary})
	default:
		return append(list, Index{Stream: d, Columns: []int{key.Column, key.Version}, Unique: true})
	}
}

// VersionKeyName returns the name of the constraint that makes each pair of key and version unique.
func VersionKeyName(stream string) string {
	const suffix = "_version_key"
	return datum.CutName(stream, datum.NameLen-len(suffix)) + suffix
}

// Name returns the name of the index, which its constraint shares.
func (k Index) Name() string {
	switch {
	case k.Created != nil:
		return k.Created[0].Name
	case k.Columns[0] != k.Stream.EntryID && k.Stream.Key.Name != "":
		return k.Stream.Key.Name
	case k.Primary:
		return pgname.PrimaryKey(k.Stream.Name)
	case len(k.Columns) > 1:
		return VersionKeyName(k.Stream.Name)
	case k.Unique:
		return pgname.Unique(k.Stream.Name, k.ColumnNames()[0])
	}
	return IndexName(k.Stream.Name, k.ColumnNames()[0])
}

// ColumnNames returns the names of the index's columns, without quotes.
func (k Index) ColumnNames() (names []string) {
	for i := range k.Columns {
		names = append(names, k.column(i).Name)
	}
	return names
}

// ColumnList is the columns as SQL, in parentheses.
func (k Index) ColumnList() string {
	texts := k.ColumnTexts()
	for i := range texts {
		texts[i] += k.Order(i).Suffix()
	}
	return "(" + strings.Join(texts, ", ") + ")"
}

// ColumnTexts returns each column or expression as SQL.
func (k Index) ColumnTexts() []string {
	names := k.ColumnNames()
	for i, name := range names {
		names[i] = datum.QuoteIdent(name)
	}
	for i, x := range k.Created {
		names[i] = x.Value
	}
	return names
}

// Kind is the constraint's keyword.
func (k Index) Kind() string {
	if k.Primary {
		return "PRIMARY KEY"
	}
	return "UNIQUE"
}

// oid returns the OID of the index or of the constraint, depending on the bit.
func (k Index) oid(bit OID) OID {
	if k.Further != nil && bit == constraintBit {
		return k.oid(indexBit) ^ furtherBits
	}
	if k.Created != nil {
		return createdBits | OID(k.Created[0].ID)
	}
	if k.Columns[0] != k.Stream.EntryID {
		bit |= keyBit
	}
	return k.Stream.OID | bit
}

func (k Index) index() *relation.Desc {
	var columns []relation.Column
	for i := range k.Columns {
		c := k.column(i)
		columns = append(columns, relation.Column{Name: c.Name, Type: c.Type, Modifier: c.Modifier})
	}
	return &relation.Desc{
		Schema: k.Stream.Schema, Name: k.Name(), OID: k.oid(indexBit), Kind: relation.KindIndex, Method: k.method(), Comment: k.comment(),
		Columns: columns, EntryID: -1, AppendedAt: -1, Access: rights.Access{Owner: k.Stream.Access.Owner},
	}
}

// Definition returns the CREATE INDEX statement for the index.
func (k Index) Definition(schema string) string {
	kind := "INDEX"
	if k.Unique {
		kind = "UNIQUE INDEX"
	}
	text := fmt.Sprintf("CREATE %s %s ON %s%s USING %s %s",
		kind, datum.QuoteIdent(k.Name()), schema, datum.QuoteIdent(k.Stream.Name), k.method(), k.ColumnList())
	if where := k.predicate(); where != "" {
		return text + " WHERE " + where
	}
	return text
}

func (cat Catalog) indexes() (list []Index) {
	for _, d := range cat.relations() {
		list = append(list, cat.shownIndexes(d)...)
	}
	return list
}

func (cat Catalog) constraints() []Index {
	return slices.DeleteFunc(cat.indexes(), func(k Index) bool { return !k.isConstraint() })
}

// indexByName finds the index of that name, nil if there is none.
func (cat Catalog) indexByName(schema, name string) *relation.Desc {
	if cat.Resolver == nil {
		return nil
	}
	if found, ok := cat.find([]Value{text(name)}); ok {
		cat.Resolver = &foundRelations{cat.Resolver, found}
	}
	for _, k := range cat.indexes() {
		if k.Name() == name && (schema == k.Stream.Schema || schema == "" && cat.Visible(k.index())) {
			return k.index()
		}
	}
	return nil
}

// IndexByOID finds an index.
func (cat Catalog) IndexByOID(oid OID) (Index, bool) { return cat.constraintByOID(oid, indexBit) }

// ConstraintDefinition is pg_get_constraintdef.
func (cat Catalog) ConstraintDefinition(oid OID, pretty bool) Value {
	if k, ok := cat.constraintByOID(oid, constraintBit); ok {
		return text(k.Kind() + " " + k.ColumnList())
	}
	if c, ok := cat.checkByOID(oid); ok {
		return text("CHECK " + c.clause(pretty))
	}
	return datum.Null
}

func (cat Catalog) constraintByOID(oid, bit OID) (Index, bool) {
	owner := oid
	if bit == constraintBit && oid&createdBits == 0 {
		owner ^= furtherBits
	}
	if d := cat.streamOfIndex(owner); d != nil {
		for _, k := range cat.shownIndexes(d) {
			if k.oid(bit) == oid && (k.isConstraint() || bit == indexBit) {
				return k, true
			}
		}
	}
	return Index{}, false
}

// hasOtherPrimaryKey reports whether the replica identity of a stream is not its primary key.
func hasOtherPrimaryKey(stream *relation.Desc) bool {
	return !stream.IsListedAsTable() && stream.PrimaryColumns() != nil
}

// operatorClass returns the default class of a method for a type, or 0.
func operatorClass(t, method OID) OID {
	if t == datum.VarcharOID {
		t = datum.TextOID
	} else if datum.ElemType(t) != 0 {
		t = datum.AnyArrayOID
	}
	classes := Objects("pg_opclass")
	i := slices.IndexFunc(classes.Rows, func(row []Value) bool {
		return OID(classes.Field(row, "opcintype").Int()) == t && OID(classes.Field(row, "opcmethod").Int()) == method &&
			classes.Field(row, "opcdefault").Bool()
	})
	if i < 0 {
		return 0
	}
	return OID(classes.Rows[i][0].Int())
}

// attnums returns the attnum of each column, and 0 for an expression.
func attnums(d *relation.Desc, columns []int) (list []Value) {
	for _, i := range columns {
		list = append(list, datum.Int(int64(max(d.Attnum(i), 0))))
	}
	return list
}

func listIndexes(cat Catalog) []record {
	yes, classOf := datum.Bool(true), make(map[[2]OID]OID)
	var list []record
	for _, k := range cat.indexes() {
		var collations, classes, options []Value
		for i := range k.Columns {
			t := k.column(i).Type
			class := [2]OID{t, methodOIDs[k.method()]}
			if classOf[class] == 0 {
				classOf[class] = operatorClass(t, class[1])
			}
			collations = append(collations, oidValue(OID(datum.TypeInfo(t).Collation)))
			classes, options = append(classes, oidValue(classOf[class])), append(options, indexOption(k.Order(i)))
		}
		count := datum.Int(int64(len(k.Columns)))
		list = append(list, k.withExpressions(record{
			"indexrelid": oidValue(k.oid(indexBit)), "indrelid": oidValue(k.Stream.OID), "indnatts": count, "indnkeyatts": count,
			"indisunique": datum.Bool(k.Unique), "indisprimary": datum.Bool(k.Primary),
			"indimmediate": yes, "indislive": yes,
			"indisvalid": datum.Bool(k.Further == nil || !k.Further.NotValid), "indisready": datum.Bool(k.Further == nil || !k.Further.Building),
			"indisreplident": datum.Bool(k.Unique && k.Columns[0] == k.Stream.EntryID && hasOtherPrimaryKey(k.Stream)),
			"indkey":         datum.VectorValue(datum.Int2OID, attnums(k.Stream, k.Columns)), "indcollation": datum.VectorValue(datum.OIDOID, collations),
			"indclass": datum.VectorValue(datum.OIDOID, classes), "indoption": datum.VectorValue(datum.Int2OID, options),
		}))
	}
	return list
}

func listIndexDefs(cat Catalog) []record {
	var list []record
	for _, k := range cat.indexes() {
		list = append(list, record{"schemaname": text(k.Stream.Schema), "tablename": text(k.Stream.Name), "indexname": text(k.Name()),
			"indexdef": text(k.Definition(datum.QuoteIdent(k.Stream.Schema) + "."))})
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
		rec := pgConstraint(k.Stream, k.Name(), k.Columns)
		rec["oid"], rec["contype"] = oidValue(k.oid(constraintBit)), char(kind)
		rec["conindid"], rec["connoinherit"] = oidValue(k.oid(indexBit)), datum.Bool(true)
		list = append(list, rec)
	}
	return list
}

// pgConstraint returns a record with the columns that all rows of pg_constraint have in common.
func pgConstraint(stream *relation.Desc, name string, columns []int) record {
	return record{
		"conname": text(name), "connamespace": oidValue(SchemaOID(stream.Schema)), "conrelid": oidValue(stream.OID),
		"confupdtype": char(' '), "confdeltype": char(' '), "confmatchtype": char(' '), "conislocal": datum.Bool(true),
		"convalidated": datum.Bool(true), "conkey": datum.ArrayValue(datum.NewArray(datum.Int2OID, attnums(stream, columns))),
	}
}
