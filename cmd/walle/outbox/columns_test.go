package outbox

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/tools/longtest"
)

var samples = map[string][]string{
	"boolean":                     {"t", "f"},
	"smallint":                    {"-32768"},
	"integer":                     {"2147483647"},
	"bigint":                      {"-9223372036854775808"},
	"real":                        {"1.1754944e-38", "-0", "NaN", "16777215"},
	"double precision":            {"0.30000000000000004", "5e-324", "-Infinity"},
	"numeric":                     {"1.500", "1e-200", "NaN", "Infinity"},
	"numeric(5,-2)":               {"12345"},
	"oid":                         {"4294967295"},
	"text":                        {"\ufeffä😀\t\r\n\x01'\"", `\N`, `\.`, "", "NULL"},
	"character varying":           {" a "},
	"character":                   {" "},
	"character(5)":                {"ab"},
	"bpchar":                      {"ab "},
	"name":                        {"a b"},
	`"char"`:                      {"a", `\377`, ""},
	"bytea":                       {`\x005c0aff`, ""},
	"date":                        {"2026-02-03", "4713-01-01 BC", "infinity"},
	"time without time zone":      {"24:00", "01:02:03.000004"},
	"timestamp without time zone": {"294276-12-31 23:59:59.999999", "-infinity"},
	"timestamp with time zone":    {"1850-02-03 04:05:06.000007+00", "0001-01-01 00:00+00 BC", "2026-02-03 04:05+00"},
	"timestamptz(3)":              {"2026-02-03 04:05:06.789+00"},
	"interval":                    {"-1 day -02:03:04.000005", "1 mon -1 day 25:00"},
	"interval day to minute":      {"3 days 04:05"},
	"json":                        {"{\"a\": 1,\n \"a\":\"\\u0000\"}", "null"},
	"jsonb":                       {`{"n": 1.10, "big": 12345678901234567890123, "s": "\\\n"}`, "null"},
	"jsonpath":                    {`strict $.a[*]."b c"`},
	"uuid":                        {"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},

	"price": {"1.5"}, "mood": {"so so"}, "inet": {"10.0.0.0/8"}, "int4range": {"[1,5)"}, "regclass": {"pg_class"}, "box": {"(1,1),(0,0)"},
}

// TestTypes_Slow fails if a value or an array of any type changes on its way, under the least helpful settings and names.
func TestTypes_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	for _, kind := range sharedKinds {
		if samples[kind] == nil {
			t.Errorf("%s has no samples", kind)
		}
	}
	o.table, o.stream = `"Out'; ""box"`, o.name+`.Ev'; "ents`
	o.database.run("CREATE DOMAIN price AS numeric(10,2); CREATE TYPE mood AS ENUM ('so so'); ALTER TABLE outbox RENAME TO " + o.table)
	for _, setting := range []string{"DateStyle = 'SQL, DMY'", "IntervalStyle = sql_standard", "extra_float_digits = -5", "bytea_output = escape",
		"TimeZone = 'Asia/Kolkata'", "client_encoding = LATIN1", "default_transaction_isolation = serializable"} {
		o.database.run("ALTER ROLE @ SET " + setting)
	}
	o.insert(0, 5)
	want := map[string]string{}
	for _, kind := range slices.Sorted(maps.Keys(samples)) {
		one, many := quote.Delimited(kind), quote.Delimited(kind+"[]")
		o.database.run(fmt.Sprintf("ALTER TABLE %s ADD %s %s, ADD %s %[3]s[]", o.table, one, kind, many))
		for n, sample := range samples[kind] {
			o.database.run(fmt.Sprintf("UPDATE %s SET %s = %s, %s = array_fill(%[3]s, '{1,2}', '{0,-1}') || array_fill(NULL::%[5]s, '{1,2}', '{0,-1}') WHERE n = %d",
				o.table, one, literal(sample)+"::"+kind, many, kind, n))
		}
		selection := fmt.Sprintf("SELECT %s IS NULL, %[1]s, %s FROM ", one, many)
		want[selection] = o.database.run(selection + o.table + " ORDER BY id")
	}
	o.dryRun("--create", "--key=id")
	o.drain("--create", "--key=id")
	o.dryRun()
	o.drain()
	for selection, rows := range want {
		o.walle.want(selection+quote.Delimited(o.stream)+" ORDER BY entry_id", rows)
	}
	o.walle.want(`SELECT pg_typeof(price), pg_typeof("mood[]") FROM `+quote.Delimited(o.stream)+" WHERE id = 1", "numeric|text[]")
}

// TestOtherTypes_Slow fails if a relay accepts a column that would change values silently, refuses a wider one, or
// gives a hint that the stream refuses.
func TestOtherTypes_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, "")
	for i, pair := range []string{
		"int < bigint", "numeric(10,2) < numeric(14,3)", "varchar(3) < varchar(4)", "uuid[] < text[]", "time(0) < time",
		"jsonb < json", "bigint < numeric", "numeric > int", "inet < inet", "cidr[] < cidr[]", "inet > cidr",
		"numeric(10,4) > numeric(14,2)", "numeric > numeric(14,2)", "numeric(5) > numeric(5,-1)", "float8 > real", "json > jsonb",
		"timestamptz > timestamp", "time(3) > time(2)", "text > bytea", "text > varchar(3)", "char(2) > char(3)", "int > int[]",
	} {
		words := strings.Fields(pair)
		o.table, o.stream = fmt.Sprint("pair", i), fmt.Sprint(o.name, "pair", i)
		o.database.run("CREATE TABLE " + o.table + " (" + identity + "v " + words[0] + ")")
		o.walle.run("CREATE STREAM " + o.stream + " (v " + words[2] + ")")
		if words[1] == ">" {
			o.refuses(1, "could change").followHint()
		}
		o.drain()
	}
}
