package pgcatalog

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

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

// streams is a resolver of relations without rows.
type streams []relation.Relation

func (s streams) Relations() []relation.Relation { return s }
func (s streams) Databases() []string            { return []string{"walle"} }

func (s streams) Find(oids []OID, names []string) []relation.Relation {
	return slices.DeleteFunc(slices.Clone(s), func(r relation.Relation) bool {
		return !slices.Contains(oids, r.Desc().OID) && !slices.Contains(names, r.Desc().Name)
	})
}

func (s streams) Relation(schema, name string) (relation.Relation, bool) {
	if found := s.Find(nil, []string{name}); len(found) > 0 && schema == "public" {
		return found[0], true
	}
	return nil, false
}

func (s streams) RelationByOID(oid OID) (relation.Relation, bool) {
	if found := s.Find([]OID{oid}, nil); len(found) > 0 {
		return found[0], true
	}
	return nil, false
}

// withStreams is a catalog with some streams, whose OIDs begin at 20000.
func withStreams(names ...string) Catalog {
	var s streams
	for i, name := range names {
		s = append(s, relation.TableFunc(relation.StreamDesc(name, OID(20000+i)), nil))
	}
	return Catalog{Resolver: s}
}

// TestObjectNames fails if a name of a reg* type finds another object, or the object is printed under a name that
// would not find it. The expected answers are those of PostgreSQL 15, with tables for the streams.
func TestObjectNames(t *testing.T) {
	for _, c := range []struct{ typ, text, want string }{
		{"regclass", "ORDERS", "orders"},
		{"regclass", "public.orders", "orders"},
		{"regclass", `"Mixed Case"`, `"Mixed Case"`},
		{"regclass", "orders_pkey", "orders_pkey"},
		{"regclass", "pg_class", "pg_class"},
		{"regclass", "public.pg_class", "public.pg_class"},
		{"regclass", "information_schema.tables", "information_schema.tables"},
		{"regclass", "tables", "error 42P01"},
		{"regclass", "a.b.c.d", "error 42601"},
		{"regtype", "int", "integer"},
		{"regtype", "varchar(10)", "character varying"},
		{"regtype", "timestamptz[]", "timestamp with time zone[]"},
		{"regtype", "pg_catalog.float8", "double precision"},
		{"regtype", "nothing", "error 42704"},
		{"regproc", "now", "now"},
		{"regproc", "abs", "error 42725"},
		{"regprocedure", "abs(int)", "abs(integer)"},
		{"regprocedure", "abs(text)", "error 42883"},
		{"regoperator", "+(int,int8)", "+(integer,bigint)"},
		{"regoperator", "-(none,int)", "-(NONE,integer)"},
		{"regoper", "+", "error 42725"},
		{"regnamespace", "PUBLIC", "public"},
		{"regnamespace", "nowhere", "error 3F000"},
		{"regconfig", "english", "english"},
	} {
		cat, typ := withStreams("orders", "Mixed Case", "pg_class"), OID(pgdata.Load().TypeByName(c.typ).OID)
		oid, err := cat.ObjectOID(typ, c.text)
		name, _ := cat.ObjectName(typ, oid)
		if got := answer(name, err); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.typ, c.text, got, c.want)
		}
	}
}

// pathSession is a session of which only search_path is asked.
type pathSession struct {
	Session
	path string
}

func (s pathSession) Setting(string) (string, error) { return s.path, nil }

// TestSearchPath fails if a name without a schema is looked up in the wrong schemas.
func TestSearchPath(t *testing.T) {
	for path, want := range map[string]string{
		`"$user", public`:          "pg_catalog public",
		`WALLE,nowhere , "public"`: "pg_catalog walle public",
		`"PUBLIC"`:                 "pg_catalog",
		``:                         "pg_catalog",
	} {
		cat := withStreams("orders")
		cat.Session = pathSession{path: path}
		if got := strings.Join(cat.SearchPath(), " "); got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
		if found := cat.Relation("", "orders") != nil; found != strings.Contains(want, "public") {
			t.Errorf("%s: the stream is found: %v", path, found)
		}
	}
}

// TestListers fails if rows are listed for a relation that PostgreSQL does not have, or have a value for a column that
// no relation has: both would be left out without an error. Some relations share their records.
func TestListers(t *testing.T) {
	columns := make(map[string]bool)
	for _, desc := range systemDescs() {
		for _, c := range desc.Columns {
			columns[c.Name] = true
		}
	}
	cat := withStreams("orders")
	for key, list := range systemListers() {
		if systemDescs()[key] == nil {
			t.Errorf("%v does not exist", key)
			continue
		}
		for _, rec := range list(cat) {
			for name := range rec {
				if !columns[name] {
					t.Fatalf("%v has no column %s", key, name)
				}
			}
		}
	}
}

// TestRowsOfStream fails if a tool that asks for one stream does not find it, its columns or its key, or finds another.
func TestRowsOfStream(t *testing.T) {
	cat := withStreams("other", "orders")
	for _, c := range []struct {
		schema, relation, column string
		key                      Value
		want                     string
	}{
		{"pg_catalog", "pg_class", "relname", text("orders"), "orders orders_pkey"},
		{"pg_catalog", "pg_constraint", "conname", oidValue(20001), "orders_pkey"},
		{"pg_catalog", "pg_tables", "tablename", text("none"), ""},
		{"information_schema", "columns", "column_name", text("orders"), "entry_id term appended_at data"},
	} {
		rel := cat.Relation(c.schema, c.relation)
		column := slices.IndexFunc(rel.Desc().Columns, func(k relation.Column) bool { return k.Name == c.column })
		rows, err := rel.Scan(t.Context(), relation.ScanSpec{Keys: []relation.IndexKey{{Values: []Value{c.key}}}})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for rows.Next(t.Context()) {
			got = append(got, rows.Row()[column].Str())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s of %s: %v, want %s", c.column, c.relation, got, c.want)
		}
	}
}
