package pgfront_test

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// A node that has missed the reuse of a name must neither show the former values under it, nor store new ones among them.
func TestStaleNodeAndReusedName(t *testing.T) {
	for name, migration := range map[string][]string{
		"dropped":         {"ALTER TABLE t DROP ref", "ALTER TABLE t ADD ref text"},
		"renamed":         {"ALTER TABLE t RENAME ref TO kept", "ALTER TABLE t ADD ref text"},
		"swapped":         {"ALTER TABLE t RENAME ref TO kept", "ALTER TABLE t RENAME other TO ref"},
		"one transaction": {"ALTER TABLE t RENAME ref TO kept; ALTER TABLE t ADD ref text"},
	} {
		runCase(t, name, func(t *testing.T) {
			s := serve(t, 3)
			admin, program := s.connect(0), s.connect(2)
			exec(t, admin, "CREATE TABLE t (ref text, other text) WITH (members = '{n1}')")
			exec(t, program, "INSERT INTO t (ref) VALUES ('former')", "SELECT ref FROM t")
			heal := s.loseCatalog(2)
			exec(t, admin, migration...)
			want := "0"
			if got := run(program, "INSERT INTO t (ref) VALUES ('new')"); got == "" {
				want = "1"
			} else if !strings.HasPrefix(got, "40001") && !strings.HasPrefix(got, "57P03") {
				t.Errorf("INSERT: %q", got)
			}
			if got := run(program, "SELECT ref FROM t"); strings.Contains(got, "former") {
				t.Errorf("SELECT: %q", got)
			}
			heal()
			eventually(t, program, want+" 0", "SELECT count(*) FILTER (WHERE ref = 'new') || ' ' || count(*) FILTER (WHERE ref = 'former') FROM t")
			eventually(t, admin, want, "SELECT count(*) - 1 FROM t")
		})
	}
}

// During an upgrade, what a node of the release before could not read or would not do must be refused, and nothing else.
func TestLabelsBeforeVersion14(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.Version13).connect(0)
		exec(t, conn, "CREATE TABLE t (id serial PRIMARY KEY, a int CHECK (a > 0), b int, c int)", "CREATE INDEX i ON t (a ASC)",
			"CREATE INDEX IF NOT EXISTS i ON t (a DESC)", "COMMENT ON COLUMN t.a IS NULL", "ALTER TABLE t DROP b", "ALTER TABLE t RENAME c TO d",
			"ALTER TABLE t ADD at timestamptz DEFAULT now()")
		for _, text := range []string{
			"COMMENT ON TABLE t IS 'x'", "COMMENT ON INDEX i IS 'x'", "CREATE INDEX ON t (a DESC)",
			"CREATE TABLE u (a int); CREATE UNIQUE INDEX ON u (a DESC)", "CREATE TABLE u (id serial DEFAULT nextval('s'))",
			"ALTER INDEX i RENAME TO j", "ALTER INDEX t_pkey RENAME TO j", "ALTER SEQUENCE t_id_seq RENAME TO s",
			"ALTER TABLE t RENAME CONSTRAINT t_a_check TO j", "ALTER TABLE t ADD b text", "ALTER TABLE t RENAME a TO c",
		} {
			if got := run(conn, text); !strings.HasPrefix(got, "0A000") {
				t.Errorf("%s: %q, want 0A000", text, got)
			}
		}
		exec(t, conn, "ALTER TABLE t RENAME TO u", "SELECT 'u_pkey'::regclass, nextval('u_id_seq')")
	})
}

// Clients such as sqlx look a result's column up in its table, and must not find NOT NULL for one that a join makes null.
func TestOuterJoinOrigin(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (n int NOT NULL, note text)")
		for from, want := range map[string]string{
			"a JOIN b ON n = id": "id n note", "a LEFT JOIN b ON n = id": "id note", "a RIGHT JOIN b ON n = id": "n note",
			"a FULL JOIN b ON n = id": "note", "a x LEFT JOIN (a JOIN b ON n = a.id) ON x.id = n": "note",
			"a LEFT JOIN b ON n = id ORDER BY n LIMIT 1": "id note", "a LEFT JOIN (TABLE b) b ON n = id": "id",
		} {
			shape, err := conn.PgConn().Prepare(t.Context(), "", "SELECT a.id, n, note FROM "+from, nil)
			if err != nil {
				t.Fatal(err)
			}
			var withTable []string
			for _, f := range shape.Fields {
				if f.TableOID != 0 {
					withTable = append(withTable, f.Name)
				}
			}
			if got := strings.Join(withTable, " "); got != want {
				t.Errorf("%s: %q name their table, want %q", from, got, want)
			}
		}
	})
}
