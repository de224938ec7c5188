package pgfront_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// lateTable makes a table t that is large enough for a new key to be Building. Its column n has the numbers 1 to 300.
func lateTable(t *testing.T, conn *pgx.Conn) {
	exec(t, conn, "DROP TABLE IF EXISTS t", "CREATE TABLE t (n int, padding text)",
		"INSERT INTO t SELECT generate_series(1, 300), repeat('.', 1000)")
}

// lateRules lists the keys, checks and NOT NULL columns of t.
const lateRules = `SELECT coalesce(string_agg(rule, ' ' ORDER BY rule), '') FROM (
	SELECT indexrelid::regclass || CASE WHEN indisvalid THEN '' WHEN indisready THEN ':invalid' ELSE ':building' END
		FROM pg_index WHERE indrelid = 't'::regclass AND indkey::text <> '' AND indkey[0] > 0
	UNION ALL SELECT conname::text FROM pg_constraint WHERE conrelid = 't'::regclass AND contype = 'c'
	UNION ALL SELECT attname || ':not-null' FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 AND attnotnull) r (rule)`

// outcomeOf starts a statement, whose SQLSTATE arrives later; "" for a success.
func outcomeOf(conn *pgx.Conn, text string) <-chan string {
	outcome := make(chan string, 1)
	go func() {
		_, err := conn.Exec(context.Background(), text)
		if told, ok := errors.AsType[*pgconn.PgError](err); ok {
			outcome <- told.Code
		} else if err != nil {
			outcome <- err.Error()
		}
		close(outcome)
	}()
	return outcome
}

// Whenever a violating row arrives, either that row or the new rule must fail, and leave nothing. Other rows never fail.
func TestRuleRacesWithRow(t *testing.T) {
	for _, c := range []struct{ name, action, row, rules, code string }{
		{"key", "ADD UNIQUE (n)", "7", "t_n_key", "23505"},
		{"not null", "ALTER n SET NOT NULL", "NULL", "n:not-null", "23502"},
		{"primary key", "ADD PRIMARY KEY (n)", "NULL", "n:not-null t_pkey", "23502"},
	} {
		t.Run(c.name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 3)
				admin, rival, writer := s.connect(0), s.connect(1), s.connect(2)
				s.nodes.Separate(roundTrip)
				for delay, isAdded := time.Duration(0), false; !isAdded; delay += roundTrip / 2 {
					lateTable(t, admin)
					altered := outcomeOf(admin, "ALTER TABLE t "+c.action)
					<-time.After(delay)
					inserted := outcomeOf(rival, "INSERT INTO t VALUES ("+c.row+")")
					exec(t, writer, "INSERT INTO t VALUES (301)")
					switch alter, insert := <-altered, <-inserted; {
					case alter == c.code && insert == "":
						eventually(t, admin, "", lateRules)
					case alter == "" && insert != "":
						isAdded = true
						eventually(t, admin, c.rules, lateRules)
						eventually(t, admin, "301 301", "SELECT count(*) || ' ' || count(DISTINCT n) FROM t")
					default:
						t.Fatalf("after %v, ALTER gets %q, and INSERT %q", delay, alter, insert)
					}
				}
			})
		})
	}
}

// A statement that times out must leave nothing, unless it is being published.
func TestCancelledValidation(t *testing.T) {
	for _, c := range []struct{ name, actions, rules string }{
		{"only rules", "ADD PRIMARY KEY (n), ADD CHECK (n > 0)", "n:not-null t_n_check t_pkey"},
		{"a column too", "ADD UNIQUE (n), ADD m int NOT NULL DEFAULT 1", "m:not-null t_n_key"},
	} {
		t.Run(c.name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 3)
				admin, observer := s.connect(0), s.connect(0)
				lateTable(t, admin)
				s.nodes.Separate(roundTrip)
				for timeout := 30; ; timeout += 60 {
					exec(t, admin, fmt.Sprint("SET statement_timeout = ", timeout))
					code := <-outcomeOf(admin, "ALTER TABLE t "+c.actions)
					if code == "" {
						break
					}
					if code != "57014" {
						t.Fatalf("with a timeout of %d ms, ALTER gets %s", timeout, code)
					}
					eventually(t, observer, "", lateRules)
					exec(t, observer, "INSERT INTO t SELECT max(n) + 1 FROM t")
				}
				eventually(t, observer, c.rules, lateRules)
			})
		})
	}
}

// duringTrial starts a statement on t, and returns its outcome once t has its trial rules. A check in it gives the test time.
func duringTrial(s *served, conn *pgx.Conn, text string) <-chan string {
	outcome := outcomeOf(conn, text)
	for {
		replaced := s.catalogs[0].Watch()
		if d, _ := s.catalogs[0].Snapshot().Stream("t"); d.Mark.IsSet() {
			return outcome
		}
		<-replaced
	}
}

// If a racing row refutes a rule, the other changes of its statement must not stay. No session may see them meanwhile.
func TestRefutedStatementLeavesNothing(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		admin, rival := s.connect(0), s.connect(0)
		lateTable(t, admin)
		altered := duringTrial(s, admin, "ALTER TABLE t ADD UNIQUE (n), ADD m int NOT NULL DEFAULT 1 CHECK (m > 0)")
		eventually(t, rival, "", lateRules)
		exec(t, rival, "INSERT INTO t VALUES (7)") // the key is still Building
		if code := <-altered; code != "23505" {
			t.Errorf("ALTER gets %q", code)
		}
		refused(t, rival, "SELECT m FROM t", "42703")
		eventually(t, rival, "", lateRules)
	})
}

// A trial rule must refuse exactly the rows of other sessions that its rule would, with the constants of the new columns.
// A trial key must neither skip a row, nor say that it exists, since its statement may fail.
func TestTrialRules(t *testing.T) {
	for _, c := range []struct{ actions, refused, code, accepted string }{
		{"ADD UNIQUE (n)", "(1)", "40001", "(2)"},
		{"ADD UNIQUE (n)", "(1) ON CONFLICT DO NOTHING", "40001", "(2) ON CONFLICT DO NOTHING"},
		{"ADD UNIQUE (n)", "(1) ON CONFLICT (n) DO NOTHING", "42P10", "(NULL)"},
		{"ADD m text DEFAULT 'it''s', ADD UNIQUE (m, n)", "(1)", "40001", "(2)"},
		{"ADD m int, ADD UNIQUE (m, n)", "", "", "(1)"},
		{"ADD m int DEFAULT 3, ADD UNIQUE (m)", "(2)", "23514", ""},
		{"ADD m numeric(4, 1) DEFAULT 2.96, ADD CHECK (n < m OR n = m + 2)", "(3)", "23514", "(5)"},
		{"ADD m text[] DEFAULT '{a,b}', ADD CHECK (n <= cardinality(m))", "(3)", "23514", "(2)"},
		{"ADD m int, ADD CHECK (m IS NOT NULL OR n < 3)", "(3)", "23514", "(2)"},
		{"ALTER n TYPE bigint, ADD CHECK (n * 1000000000 < 5000000000)", "(5)", "23514", "(4)"},
		{"ALTER n SET NOT NULL", "(NULL)", "23514", "(2)"},
	} {
		t.Run(c.actions, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 1)
				admin, writer := s.connect(0), s.connect(0)
				exec(t, admin, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)")
				altered := duringTrial(s, admin, "ALTER TABLE t ADD CHECK (n <> 0), "+c.actions)
				if c.refused != "" {
					refused(t, writer, "INSERT INTO t VALUES "+c.refused, c.code)
				}
				if c.accepted != "" {
					exec(t, writer, "INSERT INTO t VALUES "+c.accepted)
				}
				if code := <-altered; code != "" {
					t.Errorf("ALTER gets %s", code)
				}
			})
		})
	}
}

// A row from before a check's trial must not arrive after the check is published. One that has passed the trial may.
func TestRowsOutlastTrial(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		admin, older, newer := s.connect(0), s.connect(0), s.connect(0)
		exec(t, admin, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)")
		exec(t, older, "BEGIN", "INSERT INTO t VALUES (-1)")
		altered := duringTrial(s, admin, "ALTER TABLE t ADD CHECK (n > 0)")
		exec(t, newer, "BEGIN", "INSERT INTO t VALUES (2)")
		if code := <-altered; code != "" {
			t.Fatalf("ALTER gets %s", code)
		}
		refused(t, older, "COMMIT", "40001")
		exec(t, newer, "COMMIT")
		eventually(t, admin, "{1,2}", "SELECT array_agg(n ORDER BY n)::text FROM t")
	})
}

// Other DDL must wait for a validation, and then succeed. DROP … FORCE ends the validation instead.
func TestDDLDuringTrial(t *testing.T) {
	for _, c := range []struct{ rival, code string }{
		{"ALTER TABLE t ADD m int", ""}, {"ALTER TABLE t DROP padding", ""}, {"CREATE INDEX ON t (n)", ""},
		{"CREATE UNIQUE INDEX IF NOT EXISTS k ON t (padding)", ""}, {"ALTER TABLE t RENAME TO u", ""}, {"DROP TABLE t", ""},
		{"BEGIN; ALTER TABLE t ADD m int; CREATE INDEX ON t (m); COMMIT", ""}, {"DROP TABLE t FORCE", "42P01"},
	} {
		t.Run(c.rival, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 1)
				admin, rival := s.connect(0), s.connect(0)
				exec(t, admin, "CREATE TABLE t (n int, padding text)", "INSERT INTO t VALUES (1)")
				altered := duringTrial(s, admin, "ALTER TABLE t ADD CONSTRAINT k UNIQUE (n), ADD CHECK (padding <> '')")
				exec(t, rival, c.rival)
				if code := <-altered; code != c.code {
					t.Errorf("ALTER gets %q", code)
				}
			})
		})
	}
}

// The wait for another commit must not time out, whether the catalog is idle or changes all the time.
func TestDDLOutwaitsLongCommit(t *testing.T) {
	for _, pause := range []time.Duration{400 * time.Millisecond, time.Minute} {
		t.Run(pause.String(), func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 1)
				conn, rival := s.connect(0), s.connect(0)
				exec(t, conn, "CREATE TABLE t (n int)", "CREATE STREAM other")
				d, _ := s.catalogs[0].Snapshot().Stream("t")
				long := s.catalogs[0].Preparations.Begin()
				if _, err := long.Prepare(t.Context(), nil, []state.Marking{state.MarkingOf(&d, false)}); err != nil {
					t.Fatal(err)
				}
				altered := outcomeOf(rival, "ALTER TABLE t ADD m int")
				for n := range time.Minute / pause {
					exec(t, conn, fmt.Sprintf("ALTER STREAM other SET (retention = '%d days')", n+1))
					<-time.After(pause)
				}
				long.End(t.Context())
				if code := <-altered; code != "" {
					t.Errorf("ALTER gets %s", code)
				}
			})
		})
	}
}

// lock_timeout must end every kind of wait for another commit, also if it is longer than the node's polling interval.
func TestLockTimeoutEndsWaitOfDDL(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn, committer := s.connect(0), s.connect(0)
		exec(t, conn, "CREATE TABLE t (n int, m int)", "SET lock_timeout = '3s'")
		exec(t, committer, "SET lock_timeout = '3s'", "BEGIN", "ALTER TABLE t ADD o int")
		d, _ := s.catalogs[0].Snapshot().Stream("t")
		long := s.catalogs[0].Preparations.Begin()
		if _, err := long.Prepare(t.Context(), nil, []state.Marking{state.MarkingOf(&d, false)}); err != nil {
			t.Fatal(err)
		}
		defer time.AfterFunc(time.Minute, func() { long.End(t.Context()) }).Stop() // so that a failure does not hang
		refused(t, committer, "COMMIT", "55P03")
		for _, text := range []string{
			"ALTER TABLE t ADD o int", "ALTER TABLE t DROP m", "ALTER TABLE t RENAME m TO o", "CREATE INDEX ON t (n)",
			"COMMENT ON TABLE t IS 'x'", "SELECT 1; ALTER TABLE t ADD o int", "ALTER TABLE t RENAME TO u", "DROP TABLE t",
		} {
			refused(t, conn, text, "55P03")
		}
		long.End(t.Context())
		exec(t, conn, "ALTER TABLE t ADD o int")
	})
}

// Whenever a row refutes the rule that replaces another, the former one must stay as it was. At no time may both be out of force.
func TestReplacedRuleRacesWithRow(t *testing.T) {
	const constraints = `SELECT string_agg(conname || ' ' || pg_get_constraintdef(oid), '; ') FROM pg_constraint WHERE conrelid = 't'::regclass`
	for _, c := range []struct{ name, before, added, after, refuting, forbidden, code string }{
		{"key", "k UNIQUE (n)", "ADD UNIQUE (m)", "t_m_key UNIQUE (m)", "0, 7", "7, 7", "23505"},
		{"same name", "k UNIQUE (n)", "ADD CONSTRAINT k UNIQUE (m)", "k UNIQUE (m)", "0, 7", "7, 7", "23505"},
		{"primary key", "k PRIMARY KEY (n)", "ADD PRIMARY KEY (m)", "t_pkey PRIMARY KEY (m)", "0, 7", "7, 7", "23505"},
		{"check", "k CHECK ((n < 500))", "ADD CONSTRAINT k CHECK (m > 0)", "k CHECK ((m > 0))", "0, 0", "500, 0", "23514"},
		{"a column too", "k UNIQUE (n)", "ADD o int DEFAULT 1, ADD CONSTRAINT k UNIQUE (m, o)", "k UNIQUE (m, o)", "0, 7", "7, 7", "23505"},
	} {
		for _, form := range []struct{ name, text string }{
			{"alone", "ALTER TABLE t DROP CONSTRAINT k, %s"},
			{"in a block", "BEGIN; ALTER TABLE t DROP CONSTRAINT k; ALTER TABLE t %s; COMMIT"},
		} {
			t.Run(c.name+" "+form.name, func(t *testing.T) {
				enginetest.Run(t, func(t *testing.T) {
					s := serve(t, 3)
					admin, rival, violator := s.connect(0), s.connect(1), s.connect(2)
					s.nodes.Separate(roundTrip)
					for delay, isReplaced := time.Duration(0), false; !isReplaced; delay += roundTrip {
						exec(t, admin, "DROP TABLE IF EXISTS t", "CREATE TABLE t (n int, m int)", "ALTER TABLE t ADD CONSTRAINT "+c.before,
							"INSERT INTO t VALUES (7, 7)")
						altered := outcomeOf(admin, fmt.Sprintf(form.text, c.added))
						<-time.After(delay)
						inserted, violated := outcomeOf(rival, "INSERT INTO t VALUES ("+c.refuting+")"), outcomeOf(violator, "INSERT INTO t VALUES ("+c.forbidden+")")
						alter, insert, violation := <-altered, <-inserted, <-violated
						exec(t, admin, "ROLLBACK")
						switch isReplaced = alter == ""; {
						case violation != "" && isReplaced && insert != "":
							eventually(t, admin, c.after, constraints)
						case violation != "" && !isReplaced && insert == "" && alter == c.code:
							eventually(t, admin, c.before, constraints)
						default:
							t.Fatalf("after %v, ALTER gets %q, the refuting row %q, and the forbidden one %q", delay, alter, insert, violation)
						}
					}
				})
			})
		}
	}
}

// The rules that release 0.11 has left after a crash must not pass for valid, and another statement must be able to finish them.
func TestInterruptedValidation(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn := s.connect(0)
		lateTable(t, conn)
		_, err := s.catalogs[0].Statements.RedefineColumns(t.Context(), "t", nil, func(schema *state.Schema) error {
			schema.Keys = []state.UniqueKey{{Name: "t_pkey", Columns: []int{1}, Constraint: state.PrimaryKey, NotValid: true, Building: true}}
			schema.Checks = []state.Check{{Name: "walle_not_null_1", Condition: state.NotNullCondition(0), NotValid: true, Fenced: true}}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, conn, "t_pkey:building walle_not_null_1", lateRules)
		for text, code := range map[string]string{
			"INSERT INTO t VALUES (7) ON CONFLICT (n) DO NOTHING":   "42P10",
			"SELECT n, padding FROM t GROUP BY n":                   "42803",
			"ALTER TABLE t ADD CONSTRAINT t_pkey PRIMARY KEY (n)":   "42P07",
			"CREATE OR ALTER TABLE t (n int, m int, UNIQUE (n, m))": "0A000",
			"INSERT INTO t VALUES (301) ON CONFLICT DO NOTHING":     "",
			"BEGIN; INSERT INTO t VALUES (302), (303); COMMIT":      "",
		} {
			if got := <-outcomeOf(conn, text); got != code {
				t.Errorf("%s gets %q, want %q", text, got, code)
			}
		}
		exec(t, conn, "ALTER TABLE t VALIDATE CONSTRAINT t_pkey")
		eventually(t, conn, "n:not-null t_pkey", lateRules)
		if code := <-outcomeOf(conn, "INSERT INTO t VALUES (303)"); code != "23505" {
			t.Errorf("a duplicate gets %q", code)
		}
	})
}

// A commit must not wait for the memory that it has borrowed for the keys of its other tables.
func TestCommitValidatesManyTables(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1, func(c *pgfront.Config) { c.QueryMemory, c.MessageMemory = 1<<20, 1000<<10 }).connect(0)
		migration := ""
		for n := range 8 {
			exec(t, conn, fmt.Sprintf("CREATE TABLE t%d (a int); INSERT INTO t%[1]d VALUES (1)", n))
			migration += fmt.Sprintf("ALTER TABLE t%d ADD UNIQUE (a);", n)
		}
		exec(t, conn, migration)
		refused(t, conn, "INSERT INTO t7 VALUES (1)", "23505")
	})
}
