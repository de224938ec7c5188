package pgfront_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
)

// scriptAnswers sends a Query, and lists its tags, each with the first value of its rows, and the code of its error.
func scriptAnswers(t *testing.T, conn *pgx.Conn, query string) string {
	results, err := conn.PgConn().Exec(t.Context(), query).ReadAll()
	var answers []string
	for _, r := range results {
		if answer := r.CommandTag.String(); len(r.Rows) > 0 && strings.HasPrefix(answer, "INSERT") {
			answers = append(answers, fmt.Sprintf("%s (%s)", answer, r.Rows[0][0]))
		} else if r.Err == nil {
			answers = append(answers, answer)
		}
	}
	if told, ok := errors.AsType[*pgconn.PgError](err); ok {
		answers = append(answers, told.Code)
	} else if err != nil {
		t.Error(err)
	}
	return strings.Join(answers, ", ")
}

// A script whose rows exist must succeed, however many tables it names, and so must one that brings new rows for one of them.
func TestScriptSkipsRowsOfSeveralTables(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE STREAM log (n int)", "CLAIM STREAM log")
		script := func(plan, region string) string {
			return fmt.Sprintf(`CREATE TABLE IF NOT EXISTS plans (name text PRIMARY KEY);
				INSERT INTO plans VALUES ('%s') ON CONFLICT DO NOTHING RETURNING name;
				CREATE TABLE IF NOT EXISTS regions (name text PRIMARY KEY);
				INSERT INTO regions VALUES ('%s') ON CONFLICT DO NOTHING RETURNING name`, plan, region)
		}
		for _, c := range [][2]string{
			{script("free", "eu"), "CREATE TABLE, INSERT 0 1 (free), CREATE TABLE, INSERT 0 1 (eu)"},
			{script("free", "eu"), "CREATE TABLE, INSERT 0 0, CREATE TABLE, INSERT 0 0"},
			{script("team", "eu"), "CREATE TABLE, INSERT 0 1 (team), CREATE TABLE, INSERT 0 0"},
			{script("free", "us"), "CREATE TABLE, INSERT 0 0, CREATE TABLE, INSERT 0 1 (us)"},
			{script("lost", "lost"), "CREATE TABLE, 0A000"},
			{"INSERT INTO plans VALUES ('free') ON CONFLICT DO NOTHING; INSERT INTO log VALUES (1)", "INSERT 0 0, INSERT 0 1"},
			{"INSERT INTO log VALUES (2); INSERT INTO plans VALUES ('free') ON CONFLICT DO NOTHING", "INSERT 0 1, INSERT 0 0"},
			{"INSERT INTO log VALUES (3); INSERT INTO plans VALUES ('lost') ON CONFLICT DO NOTHING", "INSERT 0 1, 0A000"},
		} {
			if got := scriptAnswers(t, conn, c[0]); got != c[1] {
				t.Errorf("%s\ngives %s, want %s", c[0], got, c[1])
			}
		}
		if err := beginCopyIn(t, conn, "INSERT INTO plans VALUES ('free') ON CONFLICT DO NOTHING; COPY log FROM STDIN", "3\n")(""); err != nil {
			t.Error(err)
		}
		wantPrefix(t, conn, "log", 3)
		eventually(t, conn, "{eu,free,team,us}", "SELECT array_agg(name ORDER BY name)::text FROM (TABLE plans UNION ALL TABLE regions) AS t")
	})
}

// A script that has lost a race must be repeated from the beginning of its transaction, but only if that is safe.
func TestOvertakenScript(t *testing.T) {
	const begin = "CREATE TABLE IF NOT EXISTS t (n int PRIMARY KEY); INSERT INTO t VALUES (1), (2) ON CONFLICT DO NOTHING; "
	const wait, first, again = "SELECT pg_sleep(2)", "CREATE TABLE, INSERT 0 2, ", "CREATE TABLE, INSERT 0 1, "
	const record = "INSERT INTO log VALUES (1); "
	for _, c := range []struct{ name, script, answers, rows string }{
		{"at its commit", begin + wait, again + "SELECT 1", "{1,2} 0"},
		{"at a statement", begin + wait + "; TABLE t", again + "SELECT 1, SELECT 2", "{1,2} 0"},
		{"in a block", "BEGIN; " + begin + wait + "; COMMIT", "BEGIN, " + again + "SELECT 1, COMMIT", "{1,2} 0"},
		{"before a stream", begin + wait + "; CREATE STREAM s", again + "SELECT 1, CREATE STREAM", "{1,2} 0"},
		{"after a COMMIT", record + "COMMIT; " + begin + wait, "INSERT 0 1, COMMIT, " + again + "SELECT 1", "{1,2} 1"},
		{"after a stream", record + "CREATE STREAM s; " + begin + wait, "INSERT 0 1, CREATE STREAM, " + again + "SELECT 1", "{1,2} 1"},
		{"with a setting", "SET application_name = 'late'; " + begin + wait, "SET, " + again + "SELECT 1", "{1,2} 0"},
		{"in a chain", "BEGIN; " + record + "COMMIT AND CHAIN; " + begin + wait + "; COMMIT",
			"BEGIN, INSERT 0 1, COMMIT, " + first + "SELECT 1, 40001", "{1} 1"},
		{"with PREPARE", begin + "PREPARE p AS SELECT 1; " + wait, first + "PREPARE, SELECT 1, 40001", "{1} 0"},
		{"with rows that were sent", begin + "SELECT generate_series(1, 20000); " + wait, first + "SELECT 20000, SELECT 1, 40001", "{1} 0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 1)
				loser, winner, answers := s.connect(0), s.connect(0), make(chan string)
				exec(t, winner, "CREATE TABLE log (n int)")
				go func() { answers <- scriptAnswers(t, loser, c.script) }()
				<-time.After(time.Second)
				exec(t, winner, "CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (1)")
				if got := <-answers; got != c.answers {
					t.Errorf("the answers are %s, want %s", got, c.answers)
				}
				eventually(t, winner, c.rows, "SELECT array_agg(n ORDER BY n)::text || ' ' || (SELECT count(*) FROM log) FROM t")
				eventually(t, loser, loser.PgConn().ParameterStatus("application_name"), "SHOW application_name")
			})
		})
	}
}

// The maps of the keys of a transaction's rows must count for its role, and the refusal must say what helps.
func TestKeysOfTransactionAreCounted(t *testing.T) {
	p := servePeople(t, 1, "anna")
	exec(t, p.as("walle", 0), "ALTER ROLE anna SET query_memory = '4MB'", "GRANT CREATE ON SCHEMA public TO anna")
	anna := p.as("anna", 0)
	const create = "CREATE TABLE t (a int PRIMARY KEY, b int UNIQUE, c int UNIQUE, d int UNIQUE)"
	const fill = "INSERT INTO t SELECT g, g, g, g FROM generate_series(1, 12000) g"
	for _, last := range []string{"SELECT b FROM t WHERE a = 7", "INSERT INTO t VALUES (0, 0, 0, 0) ON CONFLICT DO NOTHING"} {
		exec(t, anna, "BEGIN", "SET CONSTRAINTS ALL DEFERRED", create, fill)
		_, err := anna.Exec(t.Context(), last)
		if told, ok := errors.AsType[*pgconn.PgError](err); !ok || told.Code != "53200" || !strings.Contains(told.Hint, "Split it") {
			t.Errorf("%s: %#v", last, err)
		}
		exec(t, anna, "ROLLBACK")
	}
	exec(t, anna, "BEGIN", create, "INSERT INTO t VALUES (7, 7, 7, 7)", "SELECT b FROM t WHERE a = 7", "COMMIT")
}

// TestStartScripts runs the script of that subject in this process, where it also meets the mutants.
func TestStartScripts(t *testing.T) { runScripts(t, "ddl_scripts.slt") }

// A user who has lost a role must not commit what it has changed in that role's name, even after RESET ROLE.
func TestDraftOfFormerMember(t *testing.T) {
	p := servePeople(t, 1, "anna")
	boss, anna := p.as("walle", 0), p.as("anna", 0)
	exec(t, boss, "CREATE ROLE owners", "GRANT CREATE ON SCHEMA public TO owners", "CREATE TABLE t (n int)", "ALTER TABLE t OWNER TO owners")
	for _, statement := range []string{"DROP TABLE t", "ALTER TABLE t ADD note text", "CREATE TABLE u (n int)", "GRANT SELECT ON t TO anna"} {
		exec(t, boss, "GRANT owners TO anna")
		exec(t, anna, "BEGIN", "SET ROLE owners", statement, "RESET ROLE")
		exec(t, boss, "REVOKE owners FROM anna")
		refused(t, anna, "COMMIT", "40001")
		eventually(t, boss, "t.n false", `SELECT string_agg(table_name || '.' || column_name, ' ') || ' ' || has_table_privilege('anna', 't', 'SELECT')
			FROM information_schema.columns WHERE table_schema = 'public'`)
	}
}

// The statement that makes a transaction's changes too large must fail, and not only its COMMIT.
func TestDraftTooLarge(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		create := func(n int) string {
			return fmt.Sprintf("CREATE TABLE t%d (note text DEFAULT '%s')", n, strings.Repeat("x", 500_000))
		}
		exec(t, conn, "BEGIN")
		for n := range 8 {
			exec(t, conn, create(n))
		}
		exec(t, conn, "SAVEPOINT s")
		refused(t, conn, create(8), "54000")
		exec(t, conn, "ROLLBACK TO s", "DROP TABLE t0", create(8), "COMMIT")
		eventually(t, conn, "t1 t8", "SELECT min(tablename) || ' ' || max(tablename) FROM pg_tables WHERE schemaname = 'public'")
	})
}

// Savepoints must bring back the rows and keys of each new table, however the changes of several tables alternate.
func TestDraftSavepointsOfSeveralTables(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		const rows = "SELECT (SELECT array_agg(n) FROM a)::text || (SELECT array_agg(n) FROM b)::text"
		exec(t, conn, "BEGIN", "CREATE TABLE a (n int PRIMARY KEY)", "CREATE TABLE b (n int)", "INSERT INTO a VALUES (1)", "INSERT INTO b VALUES (1)",
			"SAVEPOINT outside", "INSERT INTO a VALUES (2)", "SAVEPOINT inside", "INSERT INTO a VALUES (3)", "INSERT INTO b VALUES (3)",
			"ROLLBACK TO inside", "INSERT INTO a VALUES (4)", "ROLLBACK TO inside", "INSERT INTO b VALUES (5)", "RELEASE inside")
		eventually(t, conn, "{1,2}{1,5}", rows)
		exec(t, conn, "ROLLBACK TO outside", "ALTER TABLE b ADD UNIQUE (n)", "ROLLBACK TO outside", "RELEASE outside",
			"INSERT INTO a VALUES (2)", "INSERT INTO b VALUES (1)", "COMMIT")
		eventually(t, conn, "{1,2}{1,1}", rows)
	})
}

// BenchmarkDraft creates, grants and fills tables in one transaction, each in a savepoint. The time for a table should not
// depend on their number.
func BenchmarkDraft(b *testing.B) {
	conn := serve(b, 1).connect(0)
	exec(b, conn, "CREATE ROLE reader")
	for _, tables := range []int{100, 2000} {
		b.Run(fmt.Sprint(tables), func(b *testing.B) {
			before := processor(b)
			for b.Loop() {
				exec(b, conn, "BEGIN")
				for n := range tables {
					exec(b, conn, strings.ReplaceAll(`SAVEPOINT s; CREATE TABLE t# (id serial PRIMARY KEY, n int CHECK (n > 0), UNIQUE (id, n));
						GRANT SELECT ON t# TO reader; INSERT INTO t# (n) VALUES (1); TABLE t#; RELEASE s`, "#", fmt.Sprint(n)))
				}
				exec(b, conn, "ROLLBACK")
			}
			b.ReportMetric(float64((processor(b)-before).Microseconds())/float64(b.N*tables), "cpu-µs/table")
		})
	}
}
