package pgfront_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Tables must look the same in pg_catalog at any age of the cluster, and share no OID with those of another age.
func TestAgedCatalog(t *testing.T) {
	s := serveVersion(t, 1, state.VersionNewest)
	conn := s.connect(0)
	want := func(query, rows string) {
		t.Helper()
		if got := strings.Join(rowsAsText(t, conn, query), " "); got != rows {
			t.Errorf("%s\n got: %s\nwant: %s", query, got, rows)
		}
	}
	for i, age := range []replication.StreamID{0, 1 << 21, 1 << 28, state.OIDPeriod, 1 << 30, 1 << 31, 1 << 32} {
		if _, err := s.catalogs[0].Propose(t.Context(), "alter", &state.IDsSkipped{UpTo: 1000 + age}); err != nil {
			t.Fatal(err)
		}
		own := strings.NewReplacer("#", fmt.Sprint(i)).Replace
		exec(t, conn, own("CREATE TABLE t# (id serial PRIMARY KEY, n int"+strings.Repeat(" CHECK (n >= #)", 5)+")"),
			own("INSERT INTO t# (n) VALUES (9), (9)"), own("CREATE STREAM s# WITH (writers = 'any')"), own("INSERT INTO s# (data) VALUES ('a')"),
			own("CREATE STREAM c#"), own("CLAIM STREAM c#"), own("INSERT INTO c# (data) VALUES ('a')"))
		want(own("SELECT relname, relkind FROM pg_class WHERE oid IN ('t#'::regclass, 't#_id_seq'::regclass, 't#_pkey'::regclass) ORDER BY 1"),
			own("[t# r] [t#_id_seq S] [t#_pkey i]"))
		want(own("SELECT DISTINCT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 't#'::regclass ORDER BY 1"),
			own("[CHECK ((n >= #))] [PRIMARY KEY (id)]"))
	}
	want("SELECT currval('t5_id_seq'), currval('s5_entry_id_seq'), currval('c5_entry_id_seq')", "[2 1 1]")
	for _, relation := range []string{"pg_class", "pg_constraint", "pg_attrdef"} {
		want("SELECT oid FROM "+relation+" GROUP BY oid HAVING count(*) > 1", "")
	}
}

// BenchmarkCreateTable creates and drops a table with a counter beside others. Their number should not matter.
func BenchmarkCreateTable(b *testing.B) {
	conn, tables := serve(b, 1).connect(0), 0
	for _, beside := range []int{100, 4000} {
		for ; tables < beside; tables++ {
			exec(b, conn, fmt.Sprintf("CREATE TABLE t%d (id serial PRIMARY KEY)", tables))
		}
		b.Run(fmt.Sprint(beside), func(b *testing.B) {
			before := processor(b)
			for b.Loop() {
				exec(b, conn, "CREATE TABLE one_more (id serial PRIMARY KEY)", "DROP TABLE one_more")
			}
			b.ReportMetric(float64((processor(b)-before).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
}
