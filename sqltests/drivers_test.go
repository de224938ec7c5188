package sqltests_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// driverTimeout ends a program that waits for something that does not come.
const driverTimeout = 3 * time.Minute

// TestClients_Slow fails where an application on one of these drivers, or behind a pool, meets something unexpected. They
// talk to one cluster at the same time, each to a stream of its own.
func TestClients_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	for name, test := range map[string]func(*testing.T, *sqltests.Cluster){
		"psycopg":       testPsycopg,
		"psycopg_pool":  testPsycopgPool,
		"asyncpg":       testAsyncpg,
		"SQLAlchemy":    testSQLAlchemy,
		"Django":        testDjango,
		"ActiveRecord":  testActiveRecord,
		"DBD::Pg":       testPerl,
		"JDBC":          testJDBC,
		"node-postgres": testNode("node_postgres.js"),
		"postgres.js":   testNode("postgres_js.js"),
		"Knex":          testNode("knex.js"),
		"Sequelize":     testNode("sequelize.js"),
		"lib/pq":        testGo("./libpq"),
		"GORM":          testGo("./gorm"),
		"PgBouncer":     testPgBouncer,
		"Pgpool-II":     testPgpool,
		"pg_activity":   testActivity,
		"exporter":      testExporter,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// application runs a program of testdata, which ends with 0 if it met no surprise.
func application(t *testing.T, command ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), driverTimeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// needDriver ends the test unless a command that loads the driver succeeds.
func needDriver(t *testing.T, name string, load ...string) {
	t.Helper()
	if out, err := exec.Command(load[0], load[1:]...).CombinedOutput(); err != nil {
		installed.Need(t, fmt.Errorf("no %s: %w %s", name, err, out))
	}
}

// python is Debian's, to which its packages belong; another may be first in PATH. The test is
// skipped where a module is missing.
func python(t *testing.T, modules ...string) string {
	t.Helper()
	const path = "/usr/bin/python3"
	for _, m := range modules {
		needDriver(t, m, path, "-c", "import "+m)
	}
	return path
}

func testPsycopg(t *testing.T, c *sqltests.Cluster) {
	application(t, python(t, "psycopg"), "testdata/psycopg_app.py", c.DSN(1), c.DSN(2))
}

func testPsycopgPool(t *testing.T, c *sqltests.Cluster) {
	application(t, python(t, "psycopg_pool"), "testdata/psycopg_pool_app.py", c.DSN(1))
}

func testAsyncpg(t *testing.T, c *sqltests.Cluster) {
	application(t, python(t, "asyncpg"), "testdata/asyncpg_app.py", c.DSN(1), c.DSN(2))
}

// testSQLAlchemy reflects a stream as a table. Its driver is psycopg2.
func testSQLAlchemy(t *testing.T, c *sqltests.Cluster) {
	application(t, python(t, "psycopg2", "sqlalchemy"), "-W", "ignore", "testdata/sqlalchemy_app.py", c.DSN(1))
}

// testDjango uses a model that manage.py inspectdb has written.
func testDjango(t *testing.T, c *sqltests.Cluster) {
	host, port := c.HostPort(1)
	application(t, python(t, "psycopg2", "django"), "testdata/django_app.py", host, port)
}

func testActiveRecord(t *testing.T, c *sqltests.Cluster) {
	installed.Series(t, "6.1", "ruby", "-W0", "-r", "active_record", "-r", "pg", "-e", "puts ActiveRecord.version")
	application(t, "ruby", "testdata/activerecord_app.rb", c.DSN(1), c.DSN(2))
}

func testPerl(t *testing.T, c *sqltests.Cluster) {
	needDriver(t, "DBD::Pg", "perl", "-MDBD::Pg", "-e1")
	host, port := c.HostPort(1)
	_, other := c.HostPort(2)
	application(t, "perl", "testdata/dbd_pg_app.pl", host, port, other)
}

func testJDBC(t *testing.T, c *sqltests.Cluster) {
	url := func(node int) string { return fmt.Sprintf("jdbc:postgresql://%s/walle?user=app", c.Addr(node)) }
	application(t, append(java(t), "testdata/jdbc/App.java", url(1), url(2))...)
}

// java is the start of a command that runs a source file with JDBC.
func java(t *testing.T) []string {
	t.Helper()
	const driver = "/usr/share/java/postgresql.jar" // Debian's libpostgresql-jdbc-java
	_, err := os.Stat(driver)
	installed.Need(t, err)
	installed.Program(t, "javac")                                                         // java runs a source file only where there is a compiler
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", driver} // these halve the time to start
}

// testGo runs a program of the module testdata/go, so that WALLE's own does not need these drivers.
func testGo(program string) func(*testing.T, *sqltests.Cluster) {
	return func(t *testing.T, c *sqltests.Cluster) {
		application(t, "go", "-C", "testdata/go", "run", program, c.DSN(1), c.DSN(2))
	}
}

// testNode runs an application of testdata/node.
func testNode(app string) func(*testing.T, *sqltests.Cluster) {
	return func(t *testing.T, c *sqltests.Cluster) {
		application(t, append(node(t), "testdata/node/"+app, c.DSN(1), c.DSN(2))...)
	}
}

// node is the start of a command that runs a source file with the packages of testdata/node.
func node(t *testing.T) []string {
	t.Helper()
	installed.Program(t, "node")
	modules, err := nodeModules()
	installed.Need(t, err)
	return []string{"env", "NODE_PATH=" + modules, "node"}
}

// nodeModules installs the packages of testdata/node, which are kept from one run to the next.
var nodeModules = sync.OnceValues(func() (dir string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	lock, err := os.ReadFile("testdata/node/package-lock.json")
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(lock)
	dir = filepath.Join(cache, "walle-sqltests", fmt.Sprintf("node-%x", sum[:6]))
	modules := filepath.Join(dir, "node_modules")
	if _, err := os.Stat(modules); err == nil {
		return modules, nil
	}
	// A new directory, which gets its name when all is there.
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return "", err
	}
	fresh, err := os.MkdirTemp(filepath.Dir(dir), "new-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(fresh)
	if err := os.CopyFS(fresh, os.DirFS("testdata/node")); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), driverTimeout)
	defer cancel()
	install := exec.CommandContext(ctx, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir = fresh
	if out, err := install.CombinedOutput(); err != nil {
		return "", fmt.Errorf("npm ci: %w\n%s", err, out)
	}
	return modules, os.Rename(fresh, dir)
})
