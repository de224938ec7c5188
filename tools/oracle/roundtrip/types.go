package roundtrip

import (
	"slices"
	"strings"
)

// A columnType is a type with its modifier.
type columnType struct {
	sql  string      // as a column declares it
	base string      // its name in pg_type; for an array, that of its elements
	oid  uint32      // the OID of base
	elem *columnType // nil unless it is an array

	draw  generator
	edges []string            // limits and special values
	loose func(string) string // returns a different input that the column converts to the given value; may be nil
	key   keyUse

	wider string              // a type to which the column can be altered, or ""
	widen func(string) string // converts a value as the change to the wider type does; may be nil
}

type keyUse int

const (
	noKey       keyUse = iota
	repeatedKey        // the type has too few values for a unique key
	uniqueKey
)

var (
	textEdges    = []string{"", " ", "NULL", `\N`, `\.`, " a "}
	floatEdges   = []string{"0", "-0", "NaN", "Infinity", "-Infinity", "1e-30", "3e+38"}
	infinities   = []string{"infinity", "-infinity"}
	numericEdges = []string{"0", "0.000", "NaN", "Infinity", "-Infinity", "10000", "0.00000001", "18446744073709551616"}
)

// scalarTypes lists every type that a column may have, except for arrays and the reg… types.
var scalarTypes = []*columnType{
	{sql: "bool", oid: 16, draw: boolean, key: repeatedKey},
	{sql: "int2", oid: 21, draw: smallint, edges: []string{"0", "-32768", "32767"}, key: repeatedKey, wider: "int4"},
	{sql: "int4", oid: 23, draw: numbers(3, 0), edges: []string{"0", "-2147483648", "2147483647"}, key: uniqueKey, wider: "int8"},
	{sql: "int8", oid: 20, draw: numbers(12, 0), edges: []string{"0", "-9223372036854775808", "9223372036854775807"}, key: uniqueKey},
	{sql: "float4", oid: 700, draw: float4, edges: floatEdges},
	{sql: "float8", oid: 701, draw: numbers(2, 6), edges: floatEdges},
	{sql: "numeric", oid: 1700, draw: anyNumeric, edges: numericEdges},
	{sql: "numeric(10,2)", oid: 1700, draw: numbers(2, 2), edges: []string{"0.00", "12.50", "-99999999.99"},
		loose: withExtraDigit, key: uniqueKey, wider: "numeric(30,4)", widen: func(s string) string { return s + "00" }},
	{sql: "numeric(30,4)", oid: 1700, draw: numbers(18, 4), edges: []string{"0.0000", "NaN"}, loose: withExtraDigit, key: uniqueKey},
	{sql: "numeric(12)", oid: 1700, draw: numbers(4, 0), loose: withExtraDigit, wider: "numeric"},

	{sql: "text", oid: 25, draw: words, edges: textEdges, key: uniqueKey},
	{sql: "varchar", oid: 1043, draw: words, edges: textEdges, key: uniqueKey},
	{sql: "varchar(20)", oid: 1043, draw: words, edges: textEdges, key: uniqueKey, wider: "text"},
	{sql: "bpchar", oid: 1042, draw: words, edges: textEdges},
	{sql: "bpchar(20)", oid: 1042, draw: paddedWords, loose: strings.TrimSpace},
	{sql: "name", oid: 19, draw: words, edges: textEdges},
	{sql: `"char"`, oid: 18, draw: letter},
	{sql: "bytea", oid: 17, draw: bytea, edges: []string{`\x`, `\x00`, `\x5c2e`}, key: uniqueKey},

	{sql: "date", oid: 1082, draw: date, edges: []string{"infinity", "-infinity", "0044-03-15 BC"}, key: uniqueKey},
	{sql: "time", oid: 1083, draw: times(6), edges: []string{"00:00:00", "24:00:00"}, key: repeatedKey},
	{sql: "time(2)", oid: 1083, draw: times(2), loose: withExtraDigit, key: repeatedKey, wider: "time"},
	{sql: "timestamp", oid: 1114, draw: timestamps(6, ""), edges: infinities, key: uniqueKey},
	{sql: "timestamp(0)", oid: 1114, draw: timestamps(0, ""), edges: infinities, loose: withExtraDigit, key: uniqueKey, wider: "timestamp"},
	{sql: "timestamptz", oid: 1184, draw: timestamps(6, "+00"), edges: infinities, key: uniqueKey},
	{sql: "timestamptz(3)", oid: 1184, draw: timestamps(3, "+00"), edges: infinities, loose: withExtraDigit, key: uniqueKey, wider: "timestamptz"},
	{sql: "interval", oid: 1186, draw: intervals(6), edges: []string{"00:00:00", "-2 days +03:00:00"}},
	{sql: "interval(3)", oid: 1186, draw: intervals(3), loose: withExtraDigit},
	{sql: "interval year to month", oid: 1186, draw: months, loose: func(s string) string { return s + " 5 days" }},

	{sql: "json", oid: 114, draw: document, edges: []string{"null", `{"b":1,  "a":2,"b":3}`, "[\n1e2]", `""`}},
	{sql: "jsonb", oid: 3802, draw: document, edges: []string{"null", "{}", "[]", `""`, "1.50"},
		loose: strings.NewReplacer(`{"a": `, `{"bb":0,"a" :`, ", {}", ",{ }").Replace},
	{sql: "jsonpath", oid: 4072, draw: jsonpath, edges: []string{"$"}},

	{sql: "uuid", oid: 2950, draw: uuid, loose: strings.ToUpper, key: uniqueKey},
	{sql: "inet", oid: 869, draw: inet, edges: []string{"::1", "0.0.0.0/0"}, key: uniqueKey},
	{sql: "cidr", oid: 650, draw: cidr, edges: []string{"10.0.0.0/8", "2001:db8::/32"}},
	{sql: "pg_lsn", oid: 3220, draw: lsn, edges: []string{"0/0", "FFFFFFFF/FFFFFFFF"}},
	{sql: "oid", oid: 26, draw: unusedOID, edges: []string{"0", "4294967295"}},
	{sql: "xid", oid: 28, draw: unusedOID},
	{sql: "cid", oid: 29, draw: unusedOID},
}

var regTypes = []*columnType{
	{sql: "regproc", oid: 24}, {sql: "regprocedure", oid: 2202}, {sql: "regoper", oid: 2203}, {sql: "regoperator", oid: 2204},
	{sql: "regclass", oid: 2205}, {sql: "regtype", oid: 2206}, {sql: "regconfig", oid: 3734}, {sql: "regdictionary", oid: 3769},
	{sql: "regnamespace", oid: 4089}, {sql: "regrole", oid: 4096}, {sql: "regcollation", oid: 4191},
}

var allTypes = completeTypes()

func completeTypes() []*columnType {
	for _, t := range regTypes {
		t.draw = unusedOID
	}
	scalars := slices.Concat(scalarTypes, regTypes)
	for _, t := range scalars {
		t.base = strings.FieldsFunc(t.sql, func(r rune) bool { return strings.ContainsRune(`( "`, r) })[0]
	}
	return append(scalars, mapped(scalars, arrayOf)...)
}

func typeNamed(sql string) *columnType {
	return allTypes[slices.IndexFunc(allTypes, func(t *columnType) bool { return t.sql == sql })]
}

// columnType.is reports whether the type is not an array, and has one of these names in pg_type.
func (t *columnType) is(bases ...string) bool { return t.elem == nil && slices.Contains(bases, t.base) }

// anyType returns a random type, with a preference for scalarTypes.
func anyType(d dice) *columnType { return pick(d, pick(d, scalarTypes, allTypes)...) }

// A cell is the input that a wayIn supplies for a column, and the value that the column must then have.
type cell struct{ given, stored value }

func exactly(text string) cell { return cell{value(text), value(text)} }

// distinctCell returns a value that belongs to row n.
func (t *columnType) distinctCell(d dice, n int) cell {
	c := exactly(t.draw(d, n))
	if t.loose != nil && d.oneIn(3) {
		c.given = value(t.loose(string(c.stored)))
	}
	return c
}

// anyCell is like distinctCell, but may also return an edge case or null.
func (t *columnType) anyCell(d dice, n int) cell {
	switch {
	case d.oneIn(8):
		return cell{}
	case t.edges != nil && d.oneIn(8):
		return exactly(pick(d, t.edges...))
	}
	return t.distinctCell(d, n)
}
