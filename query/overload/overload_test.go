package overload

import (
	"errors"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// The expected answers are those of PostgreSQL 15.

// answer is a result, or the SQLSTATE of its error.
func answer(result string, err error) string {
	if e, ok := errors.AsType[*pgerror.Error](err); ok {
		return "error " + e.Code
	}
	if err != nil {
		return err.Error()
	}
	return result
}

// typesOf reads names of pg_type. "unknown" is the type of a literal.
func typesOf(names string) (types []OID) {
	for name := range strings.FieldsSeq(names) {
		types = append(types, OID(pgdata.Load().TypeByName(name).OID))
	}
	return types
}

// TestFindFunction fails if a call gets another overload, which shows in the type of its result.
func TestFindFunction(t *testing.T) {
	for _, c := range []struct{ name, args, want string }{
		{"abs", "int2", "smallint"},
		{"abs", "unknown", "double precision"},
		{"round", "int4", "double precision"},
		{"round", "int4 int4", "numeric"},
		{"round", "float8 int4", "error 42883"},
		{"sum", "int4", "bigint"},
		{"sum", "int8", "numeric"},
		{"sum", "unknown", "error 42725"},
		{"max", "varchar", "text"},
		{"max", "unknown", "text"},
		{"substr", "unknown int2", "text"},
		{"substr", "bytea int4", "bytea"},
		{"substr", "text int8", "error 42883"},
		{"date_trunc", "unknown date", "timestamp with time zone"},
		{"date_trunc", "unknown unknown", "error 42725"},
		{"concat", "int4 bool unknown", "text"},
		{"make_interval", "int4", "interval"},
		{"array_append", "_int4 int8", "bigint[]"},
		{"array_append", "_int4 text", "error 42883"},
		{"unnest", "_bool", "boolean"},
		{"array_length", "unknown int4", "error 42804"},
		{"lower", "int4", "error 42883"},
		{"no_such", "int4", "error 42883"},
	} {
		got := ""
		found, err := FindFunction(c.name, typesOf(c.args), nil, false, 0)
		if err == nil {
			got = datum.TypeName(found.ResultType)
		}
		if got = answer(got, err); got != c.want {
			t.Errorf("%s(%s): %s, want %s", c.name, c.args, got, c.want)
		}
	}
}

// TestFindOperator is TestFindFunction for operators. One with a single operand is a prefix.
func TestFindOperator(t *testing.T) {
	for _, c := range []struct{ name, args, want string }{
		{"+", "int2 int8", "bigint"},
		{"+", "int4 numeric", "numeric"},
		{"+", "float4 numeric", "double precision"},
		{"+", "int4 unknown", "integer"},
		{"+", "unknown unknown", "error 42725"},
		{"+", "date int4", "date"},
		{"+", "date interval", "timestamp without time zone"},
		{"+", "date unknown", "error 42725"},
		{"-", "date unknown", "integer"},
		{"-", "int2", "smallint"},
		{"-", "unknown", "error 42725"},
		{"@", "unknown", "double precision"},
		{"^", "int4 int4", "double precision"},
		{"||", "unknown unknown", "text"},
		{"||", "int4 text", "text"},
		{"||", "int4 int4", "error 42883"},
		{"||", "_int4 int4", "integer[]"},
		{"||", "jsonb unknown", "jsonb"},
		{"=", "varchar text", "boolean"},
		{"=", "int4 text", "error 42883"},
		{"=", "json json", "error 42883"},
	} {
		args := typesOf(c.args)
		if len(args) == 1 {
			args = []OID{0, args[0]}
		}
		got := ""
		found, err := FindOperator(c.name, args[0], args[1], 0)
		if err == nil {
			got = datum.TypeName(found.ResultType)
		}
		if got = answer(got, err); got != c.want {
			t.Errorf("%s of %s: %s, want %s", c.name, c.args, got, c.want)
		}
	}
}

// TestCommonType fails if the branches of a CASE or a UNION are converted to the wrong type.
func TestCommonType(t *testing.T) {
	for _, c := range []struct{ types, want string }{
		{"unknown unknown", "text"},
		{"int2 int8", "bigint"},
		{"int8 int2", "bigint"},
		{"int4 numeric float4", "real"},
		{"float8 numeric", "double precision"},
		{"unknown int4", "integer"},
		{"varchar text", "character varying"},
		{"text varchar", "text"},
		{"date timestamptz", "timestamp with time zone"},
		{"_int4 _int8", "bigint[]"},
		{"int4 text", "error 42804"},
		{"bool unknown int4", "error 42804"},
	} {
		common, err := CommonType(typesOf(c.types), "COALESCE", 0)
		if got := answer(datum.TypeName(common), err); got != c.want {
			t.Errorf("%s: %s, want %s", c.types, got, c.want)
		}
	}
}

// TestCanCoerce fails if a value is converted without being asked for, or cannot be converted when it is.
func TestCanCoerce(t *testing.T) {
	const never = ExplicitCast + 1
	for pair, from := range map[string]CastContext{
		"int4 int8": ImplicitCast, "varchar text": ImplicitCast, "_int4 _int8": ImplicitCast, "unknown date": ImplicitCast,
		"int8 int4": AssignmentCast, "int4 text": AssignmentCast, "_int8 _int4": AssignmentCast,
		"text int4": ExplicitCast, "int4 bool": ExplicitCast,
		"date int4": never, "_date _int4": never, "int4 anyarray": never,
	} {
		types := typesOf(pair)
		for ctx := range never {
			if got := CanCoerce(types[:1], types[1:], ctx); got != (ctx >= from) {
				t.Errorf("%s in context %d: %v", pair, ctx, got)
			}
		}
	}
}
