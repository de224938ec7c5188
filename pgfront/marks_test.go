package pgfront_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// serveOwned serves a table t of anna, with a row and the index i.
func serveOwned(t *testing.T, nodes int) (p *people, boss *pgx.Conn) {
	p = servePeople(t, nodes, "anna", "ben")
	boss = p.as("walle", 0)
	exec(t, boss, "CREATE TABLE t (id serial, n int)", "INSERT INTO t (n) VALUES (1)", "CREATE INDEX i ON t (n)",
		"ALTER TABLE t OWNER TO anna", "GRANT SELECT ON t TO PUBLIC")
	return p, boss
}

func wantOutcome(t *testing.T, outcome <-chan string, want string) {
	t.Helper()
	if code := <-outcome; code != want {
		t.Errorf("the statement in the background gets %q, want %q", code, want)
	}
}

// A statement that has waited for another commit must be judged by the owners and the names that this commit has left.
func TestStatementIsCheckedAfterWait(t *testing.T) {
	const toBen = "ALTER TABLE t OWNER TO ben"
	for _, c := range []struct{ commit, waiter, code string }{
		{toBen, "DROP TABLE t", "42501"},
		{toBen, "CREATE INDEX ON t (id)", "42501"},
		{toBen, "DROP INDEX i", "42501"},
		{toBen, "ALTER INDEX i RENAME TO j", "42501"},
		{toBen, "ALTER TABLE t RENAME n TO m", "42501"},
		{toBen, "ALTER TABLE t ADD m int", "42501"},
		{toBen, "ALTER TABLE t SET (retention = '1s')", "42501"},
		{"ALTER INDEX i RENAME TO j", "DROP INDEX i", "42704"},
		{"ALTER TABLE t RENAME TO u", "DROP TABLE t", "42P01"},
	} {
		for _, begin := range []string{"", "BEGIN; "} {
			if begin != "" && strings.Contains(c.waiter, " SET ") { // a block refuses it
				continue
			}
			runCase(t, c.commit+", "+begin+c.waiter, func(t *testing.T) {
				p, boss := serveOwned(t, 1)
				anna := p.as("anna", 0)
				committed := duringTrial(p.served, boss, "ALTER TABLE t ADD CHECK (n > 0); "+c.commit)
				refused(t, anna, begin+c.waiter, c.code)
				wantOutcome(t, committed, "")
			})
		}
	}
}

// A statement that runs again after a wait must not find the changes of its own first run.
func TestStatementBeginsAnewAfterWait(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p, boss := serveOwned(t, 1)
		other := p.as("walle", 0)
		exec(t, other, "CREATE TABLE u (n int)")
		committed := duringTrial(p.served, boss, "ALTER TABLE t ADD CHECK (n > 0)")
		exec(t, other, "DROP TABLE u, t")
		wantOutcome(t, committed, "")
		eventually(t, other, "0", "SELECT count(*)::text FROM walle.streams WHERE name IN ('t', 'u')")
	})
}

// A statement must end its wait even if the other commit conflicts with the earlier statements of its transaction.
func TestWaitEndsInConflict(t *testing.T) {
	for _, c := range []struct{ earlier, code string }{
		{"CREATE TABLE IF NOT EXISTS u (n int)", ""},
		{"CREATE TABLE IF NOT EXISTS u (n int); SELECT 1", "40001"},
	} {
		runCase(t, c.earlier, func(t *testing.T) {
			p, boss := serveOwned(t, 1)
			other := p.as("walle", 0)
			exec(t, other, "BEGIN", c.earlier)
			committed := duringTrial(p.served, boss, "ALTER TABLE t ADD CHECK (n > 0); CREATE TABLE u (n int)")
			wantOutcome(t, outcomeOf(other, "CREATE INDEX ON t (id)"), c.code)
			wantOutcome(t, committed, "")
			exec(t, other, "COMMIT")
		})
	}
}

// A statement that runs again must not repeat a notice, or say that it skips a table that it then drops.
func TestNoticesAreOfLastRun(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		var notices []string
		conn, other := s.connect(0), s.connect(0, func(c *pgx.ConnConfig) {
			c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices = append(notices, n.Message) }
		})
		exec(t, conn, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)")
		committed := duringTrial(s, conn, "ALTER TABLE t ADD CHECK (n > 0); CREATE TABLE u (n int)")
		exec(t, other, "DROP TABLE IF EXISTS u, missing, t")
		wantOutcome(t, committed, "")
		if want := []string{`table "missing" does not exist, skipping`}; !slices.Equal(notices, want) {
			t.Errorf("the notices are %q, want %q", notices, want)
		}
	})
}

// mark marks the table t, as a long validation does. The caller has to end the result.
func (s *served) mark() *catalog.Preparation {
	d, _ := s.catalogs[0].Snapshot().Stream("t")
	long := s.catalogs[0].Preparations.Begin()
	if _, err := long.Prepare(s.t.Context(), nil, []state.Marking{state.MarkingOf(&d, false)}); err != nil {
		s.t.Fatal(err)
	}
	return long
}

// A DROP TABLE that has dropped an independent table for good must not miss that table after a wait for the next one.
func TestDropGoesOnAfterWait(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		reader := s.connect(0)
		exec(t, reader, "CREATE TABLE t (n int)", "CREATE TABLE u (n int) WITH (independent = true)",
			"CREATE CONSUMER c ON u", "CLAIM CONSUMER c")
		dropped := outcomeOf(s.connect(0), "DROP TABLE u, t CASCADE")
		time.Sleep(100 * time.Millisecond) // the statement has found no mark, and waits for the reader
		long := s.mark()
		exec(t, reader, "RELEASE CONSUMER c")
		eventually(t, reader, "0", "SELECT count(*)::text FROM walle.streams WHERE name = 'u'")
		time.Sleep(time.Second)
		long.End(t.Context())
		wantOutcome(t, dropped, "")
		refused(t, reader, "TABLE t", "42P01")
	})
}

// DROP OWNED must spare a table that gets another owner during its wait.
func TestDropOwnedIsCheckedAfterWait(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p, boss := serveOwned(t, 1)
		other := p.as("walle", 0)
		committed := duringTrial(p.served, boss, "ALTER TABLE t ADD CHECK (n > 0); ALTER TABLE t OWNER TO ben")
		exec(t, other, "DROP OWNED BY anna")
		wantOutcome(t, committed, "")
		exec(t, other, "TABLE t")
	})
}

// DROP OWNED must not hold up other changes of rights while it waits for a commit.
func TestDropOwnedWaitsAlone(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p, boss := serveOwned(t, 1)
		long := p.mark()
		dropped := outcomeOf(p.as("walle", 0), "DROP OWNED BY anna")
		time.Sleep(time.Second)
		wantOutcome(t, outcomeOf(boss, "CREATE ROLE other"), "")
		long.End(t.Context())
		wantOutcome(t, dropped, "")
		refused(t, boss, "TABLE t", "42P01")
	})
}

// A single ALTER must not be published in the name of a role that its user has lost during the validation.
func TestValidationChecksMembership(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p, boss := serveOwned(t, 1)
		exec(t, boss, "GRANT anna TO ben")
		ben := p.as("ben", 0)
		exec(t, ben, "SET ROLE anna")
		altered := duringTrial(p.served, ben, "ALTER TABLE t ADD CHECK (n > 0)")
		exec(t, boss, "REVOKE anna FROM ben")
		wantOutcome(t, altered, "42501")
		exec(t, boss, "INSERT INTO t (n) VALUES (0)")
	})
}

// CREATE OR ALTER must not take another commit's trial rule for the check that it states.
func TestCreateOrAlterIgnoresTrial(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn, other := s.connect(0), s.connect(0)
		exec(t, conn, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)")
		altered := duringTrial(s, conn, "ALTER TABLE t ADD CHECK (n > 0)")
		refused(t, other, "CREATE OR ALTER TABLE t (n int CHECK (n > 0))", "0A000")
		wantOutcome(t, altered, "")
	})
}

// abandon gives up the one commit that is prepared, as the other nodes do if the commit's node is silent.
func (s *served) abandon() {
	c := s.catalogs[0]
	if err := c.Preparations.Abandon(s.t.Context(), c.Snapshot().Preparations()[0].Commit); err != nil {
		s.t.Error(err)
	}
}

// An abandoned validation is repeated if that is possible. Otherwise its error must not blame another transaction.
func TestAbandonedValidation(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn := s.connect(0)
		exec(t, conn, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)")
		altered := duringTrial(s, conn, "ALTER TABLE t ADD CHECK (n > 0); INSERT INTO t VALUES (2)")
		s.abandon()
		wantOutcome(t, altered, "")

		exec(t, conn, "BEGIN", "ALTER TABLE t ADD CHECK (n < 9)", "SELECT 1")
		time.AfterFunc(100*time.Millisecond, s.abandon)
		if got := run(conn, "COMMIT"); !strings.HasPrefix(got, "40001 the commit was interrupted") {
			t.Errorf("COMMIT gets %q", got)
		}
	})
}

// A commit whose nameless table is dropped while it is being filled must succeed at its next attempt.
func TestAbandonedFill(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		conn := s.connect(0)
		exec(t, conn, "BEGIN", "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)")
		s.nodes.Lose(func(e replication.Envelope) bool { return e.Stream != replication.SystemStream })
		committed := outcomeOf(conn, "COMMIT")
		time.Sleep(time.Second)
		s.abandon()
		s.nodes.Lose(func(replication.Envelope) bool { return false })
		wantOutcome(t, committed, "")
		eventually(t, conn, "{1}", "SELECT array_agg(n)::text FROM t")
	})
}

// A check that fits the table's limit only without its trial rule must be refused before it uses up a part of that limit.
func TestOversizedCheckLeavesNothing(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		add := func(bytes int) string { return "ALTER TABLE t ADD CHECK (v <> '" + strings.Repeat("x", bytes) + "')" }
		exec(t, conn, "CREATE TABLE t (v text)")
		wantOutcome(t, outcomeOf(conn, add(140_000)), "54000")
		wantOutcome(t, outcomeOf(conn, add(100_000)), "")
	})
}
