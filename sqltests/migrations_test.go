package sqltests_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// migrationTool returns the command that applies the first count migrations of testdata/migrations. The second one
// changes and drops what the first has made. If broken is true, it fails at its last statement.
type migrationTool func(t *testing.T, dsn string, count int, broken bool) []string

var migrationTools = map[string]migrationTool{
	"Django":     pythonMigrations("django_app.py", "django"),
	"SQLAlchemy": pythonMigrations("sqlalchemy_app.py", "sqlalchemy"),
	"TypeORM": func(t *testing.T, dsn string, count int, broken bool) []string {
		return append(node(t), "testdata/migrations/typeorm.js", dsn, fmt.Sprint(count), fmt.Sprint(broken))
	},
	"dbmate": dbmateMigrations,
}

func pythonMigrations(file, module string) migrationTool {
	return func(t *testing.T, dsn string, count int, broken bool) []string {
		return []string{python(t, "psycopg2", module), "testdata/migrations/" + file, dsn, fmt.Sprint(count), fmt.Sprint(broken)}
	}
}

func dbmateMigrations(t *testing.T, dsn string, count int, broken bool) []string {
	dir := t.TempDir()
	for i, file := range []string{"001_create.sql", "002_change.sql"}[:count] {
		text, err := os.ReadFile("testdata/migrations/dbmate/" + file)
		if broken && i == 1 {
			text = []byte(strings.Replace(string(text), "-- migrate:down", "SELECT 1 / 0;\n-- migrate:down", 1))
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, file), text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return []string{installed.Program(t, "dbmate"), "--url", dsn, "--migrations-dir", dir, "--no-dump-schema", "migrate"}
}

// TestMigrations_Slow fails if a tool leaves another catalog or other rows than in PostgreSQL: after a migration, after one
// that fails at its last statement, or after two instances have raced.
func TestMigrations_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c, reference := cluster(t, 3), oracle(t)
	ours, theirs := connect(t, c.DSN(3)), connect(t, reference.DSN())
	for name, tool := range migrationTools {
		t.Run(name, func(t *testing.T) {
			defer dropTables(t, ours, theirs)
			for _, step := range []struct{ count, racers int }{{1, 1}, {2, 0}, {2, 2}} {
				broken := step.racers == 0
				out, err := runProgram(t, tool(t, reference.DSN(), step.count, broken))
				if (err != nil) != broken {
					t.Fatalf("PostgreSQL: %v\n%s", err, out)
				}
				var commands [][]string
				for node := 1; node <= max(step.racers, 1); node++ {
					commands = append(commands, tool(t, c.DSN(node), step.count, broken))
				}
				outputs, errs := race(t, commands)
				if broken == slices.Contains(errs, nil) || (broken && !strings.Contains(outputs[0], "division by zero")) {
					t.Fatalf("%+v: %v\n%s", step, errs, outputs)
				}
				wantSameTables(t, ours, theirs)
			}
		})
	}
}

func runProgram(t *testing.T, command []string) (output string, _ error) {
	ctx, cancel := context.WithTimeout(t.Context(), driverTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	return string(out), err
}

func race(t *testing.T, commands [][]string) (outputs []string, errs []error) {
	outputs, errs = make([]string, len(commands)), make([]error, len(commands))
	var running sync.WaitGroup
	for i, command := range commands {
		running.Go(func() { outputs[i], errs[i] = runProgram(t, command) })
	}
	running.Wait()
	return outputs, errs
}

const publicTables = "SELECT quote_ident(tablename) FROM pg_tables WHERE schemaname = 'public'"

func sortedTexts(t *testing.T, conn *pgx.Conn, sql string) []string {
	t.Helper()
	rows, _ := conn.Query(context.Background(), sql, pgx.QueryExecModeSimpleProtocol) // CollectRows has its error
	list, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	slices.Sort(list)
	return list
}

// wantSameTables compares the catalogs, and the rows in the order of their first column. It ignores the values of some columns.
func wantSameTables(t *testing.T, ours, theirs *pgx.Conn, ignored ...string) {
	t.Helper()
	const public = "relnamespace = 'public'::regnamespace AND relkind = 'r'"
	const timeOfDay = `\d{4}-\d\d-\d\dT[0-9:.+]+`
	queries := []string{
		`SELECT concat_ws(' ', relname, attname, format_type(atttypid, atttypmod), attnotnull, pg_get_expr(adbin, adrelid),
			col_description(c.oid, attnum))
		FROM pg_class c JOIN pg_attribute ON attrelid = c.oid LEFT JOIN pg_attrdef ON adrelid = c.oid AND adnum = attnum
		WHERE attnum > 0 AND NOT attisdropped AND ` + public,
		`SELECT concat_ws(' ', relname, conname, pg_get_constraintdef(k.oid)) FROM pg_constraint k JOIN pg_class c ON c.oid = conrelid WHERE ` + public,
		`SELECT replace(indexdef, ' varchar_pattern_ops', '') FROM pg_indexes WHERE schemaname = 'public'`, // all indexes compare bytes
		`SELECT concat_ws(' ', relname, relkind, obj_description(oid, 'pg_class')) FROM pg_class WHERE relnamespace = 'public'::regnamespace`,
	}
	for _, table := range sortedTexts(t, theirs, publicTables) {
		queries = append(queries, fmt.Sprintf(`SELECT regexp_replace(coalesce(jsonb_agg(to_jsonb(t) - '{%s}'::text[]), '[]')::text, '%s', 'a time', 'g')
			FROM (SELECT * FROM %s ORDER BY 1) t`, strings.Join(ignored, ","), timeOfDay, table))
	}
	for _, sql := range queries {
		if got, want := sortedTexts(t, ours, sql), sortedTexts(t, theirs, sql); !slices.Equal(got, want) {
			t.Errorf("%s\nWALLE:      %q\nPostgreSQL: %q", sql, got, want)
		}
	}
}

func dropTables(t *testing.T, conns ...*pgx.Conn) {
	for _, conn := range conns {
		for _, table := range sortedTexts(t, conn, publicTables) {
			if _, err := conn.Exec(context.Background(), "DROP TABLE "+table); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestAnsible_Slow fails if Ansible's modules cannot manage a role and its privileges, or if their check mode changes any.
func TestAnsible_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	playbook, interpreter, c := installed.Program(t, "ansible-playbook"), python(t, "psycopg2"), cluster(t, 1)
	conn := connect(t, c.DSN(1))
	if _, err := conn.Exec(t.Context(), "CREATE TABLE orders (n int)"); err != nil {
		t.Fatal(err)
	}
	host, port := c.HostPort(1)
	for _, step := range []struct{ state, mode, want string }{
		{"present", "--check", ""},
		{"present", "--diff", "shop:true:false"},
		{"absent", "--check", "shop:true:false"},
		{"absent", "--diff", ""},
	} {
		application(t, "env", "LC_ALL=C.UTF-8", "ANSIBLE_HOME="+t.TempDir(), "ANSIBLE_REMOTE_TMP="+t.TempDir(), playbook, "-i", "localhost,", "-c", "local",
			"-e", fmt.Sprintf("db_host=%s db_port=%s state=%s ansible_python_interpreter=%s", host, port, step.state, interpreter),
			step.mode, "testdata/migrations/playbook.yml")
		wantColumn(t, conn, `SELECT concat(rolname, ':', has_table_privilege(oid, 'orders', 'INSERT')::text, ':',
			has_table_privilege(oid, 'orders', 'TRUNCATE')::text) FROM pg_roles WHERE rolname = 'shop'`, step.want)
	}
}
