package sqltests_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestUnmodified_Slow fails if a program that expects PostgreSQL cannot create and fill its tables with default settings.
func TestUnmodified_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	t.Run("pandas", func(t *testing.T) {
		application(t, python(t, "psycopg2", "sqlalchemy", "pandas"), "testdata/tables/pandas_app.py", c.DSN(1))
	})
	t.Run("SQLAlchemy", func(t *testing.T) {
		application(t, python(t, "psycopg2", "sqlalchemy"), "testdata/tables/sqlalchemy_app.py", c.DSN(2))
	})
	t.Run("Django", func(t *testing.T) {
		application(t, python(t, "psycopg2", "django"), "testdata/tables/django_app.py", c.DSN(3), t.TempDir())
	})
	t.Run("GORM", func(t *testing.T) { testGo("./gorm_table")(t, c) })
	t.Run("evtstore", func(t *testing.T) { testNode("evtstore.js")(t, c) })
	t.Run("dbmate", func(t *testing.T) { testDbmate(t, c) })
	t.Run("rsyslog", func(t *testing.T) { testRsyslog(t, c) })
}

func testDbmate(t *testing.T, c *sqltests.Cluster) {
	installed.Client(t, "pg_dump") // which writes the schema file
	schema := filepath.Join(t.TempDir(), "schema.sql")
	for node := 1; node <= 2; node++ { // the second run finds nothing to do
		application(t, installed.Program(t, "dbmate"), "--url", c.DSN(node),
			"--migrations-dir", "testdata/tables/dbmate", "--schema-file", schema, "up")
	}
	conn := connect(t, c.DSN(1))
	wantColumn(t, conn, "SELECT * FROM schema_migrations", "001 002")
	wantColumn(t, conn, "INSERT INTO payments (account, amount) VALUES ('a', 5) RETURNING id || currency", "1EUR")
	if text, err := os.ReadFile(schema); err != nil || !strings.Contains(string(text), "CREATE TABLE public.payments") {
		t.Errorf("the schema file lacks the table (%v):\n%s", err, text)
	}
}

// testRsyslog ships the lines of a file into the schema of Debian's package.
func testRsyslog(t *testing.T, c *sqltests.Cluster) {
	prefix := filepath.Dir(filepath.Dir(installed.Program(t, "rsyslogd")))
	modules, _ := filepath.Glob(prefix + "/lib/*/rsyslog/ompgsql.so") // the pattern is well-formed
	if modules == nil {
		installed.Need(t, fmt.Errorf("no rsyslog-pgsql in %s", prefix))
	}
	runFile(t, c.DSN(1), prefix+"/share/dbconfig-common/data/rsyslog-pgsql/install/pgsql")

	var lines strings.Builder
	for n := range 1000 {
		fmt.Fprintf(&lines, "it's line %d\n", n)
	}
	host, port := c.HostPort(1)
	config := writeConfig(t, "rsyslog.conf", fmt.Sprintf(`
		global(workDirectory=%q)
		module(load="imfile")
		module(load="ompgsql")
		input(type="imfile" file=%q tag="app")
		*.* action(type="ompgsql" server=%q port=%q db="walle" uid="app" pwd="unused")
		`, t.TempDir(), writeConfig(t, "app.log", lines.String()), host, port))
	serve(t, "rsyslogd", "-n", "-iNONE", "-f", config, "-M", filepath.Dir(modules[0]))
	waitFor(t, connect(t, c.DSN(2)), "1000 1000",
		"SELECT count(id) || ' ' || count(DISTINCT message) FROM SystemEvents WHERE message LIKE 'it''s line %'")
}
