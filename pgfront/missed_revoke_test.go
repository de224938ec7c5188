package pgfront_test

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// loseCatalog keeps all changes of the catalog from a node, which goes on reaching the others for everything else.
func (s *served) loseCatalog(node int) (heal func()) {
	id := s.nodes.Nodes[node].Peer.ID
	s.nodes.Lose(func(e replication.Envelope) bool {
		return e.Stream == replication.SystemStream && e.From != e.To && (e.From == id || e.To == id)
	})
	return func() {
		s.nodes.Lose(func(replication.Envelope) bool { return false })
		time.Sleep(2 * time.Second)
	}
}

func wantDenied(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, text := range statements {
		if got := run(conn, text); !strings.HasPrefix(got, "42501 permission denied for ") {
			t.Errorf("%s: %q, want 42501", text, got)
		}
		exec(t, conn, "ROLLBACK")
	}
}

// A node that has missed a loss of rights must get none of the role's rows into a table. Other roles on that node go on.
func TestSequencerChecksRole(t *testing.T) {
	const grant, member = "GRANT INSERT ON t TO anna", "GRANT INSERT ON t TO shops; GRANT shops TO anna"
	for name, c := range map[string]struct{ grant, role, revoke string }{
		"privilege":  {grant, "NONE", "REVOKE INSERT ON t FROM anna"},
		"schema":     {grant, "NONE", "REVOKE USAGE ON SCHEMA public FROM PUBLIC"},
		"membership": {member, "NONE", "REVOKE shops FROM anna"},
		"SET ROLE":   {member, "shops", "REVOKE shops FROM anna"},
		"role":       {member, "NONE", "DROP ROLE anna"},
		"superuser":  {"ALTER ROLE anna SUPERUSER", "NONE", "ALTER ROLE anna NOSUPERUSER"},
	} {
		runCase(t, name, func(t *testing.T) {
			p := servePeople(t, 3, "anna", "ben", "shops")
			boss := p.as("walle", 0)
			exec(t, boss, "CREATE TABLE t (note text UNIQUE) WITH (members = '{n1}')", "GRANT INSERT ON t TO ben",
				"GRANT USAGE ON SCHEMA public TO ben", c.grant)
			anna, ben := p.as("anna", 2), p.as("ben", 2)
			exec(t, anna, "SET ROLE "+c.role, "INSERT INTO t VALUES ('before')")
			p.loseCatalog(2)
			exec(t, boss, "CREATE ROLE other")
			exec(t, anna, "INSERT INTO t VALUES ('unrelated')")
			exec(t, boss, c.revoke)
			wantDenied(t, anna, "INSERT INTO t VALUES ('forbidden')", "BEGIN; INSERT INTO t VALUES ('before')",
				"BEGIN; INSERT INTO t VALUES ('forbidden'); COMMIT")
			if code := copyOneRow(anna, "COPY t FROM STDIN", "copied"); code != "42501" {
				t.Errorf("COPY: %q, want 42501", code)
			}
			exec(t, ben, "INSERT INTO t VALUES ('ben')")
			eventually(t, boss, "{before,unrelated,ben}", "SELECT array_agg(note ORDER BY entry_id)::text FROM t")
		})
	}
}

// Such a node must not let the role draw numbers, or get or finish jobs.
func TestDispatcherChecksRole(t *testing.T) {
	for _, revoke := range []string{"REVOKE USAGE ON CONSUMER c FROM anna", "REVOKE SELECT ON t FROM anna"} {
		runCase(t, revoke, func(t *testing.T) {
			p := servePeople(t, 3, "anna")
			boss := p.as("walle", 0)
			exec(t, boss, "CREATE TABLE t (id serial) WITH (members = '{n1}')", "INSERT INTO t VALUES (1), (2)",
				"CREATE CONSUMER c ON t WITH (readers = 'any', members = '{n1}', timeout = '1h')",
				"GRANT SELECT, INSERT ON t TO anna", "GRANT USAGE ON CONSUMER c TO anna")
			anna := p.as("anna", 2)
			var receipt string
			if err := anna.QueryRow(t.Context(), "RECEIVE delivery.receipt FROM c").Scan(&receipt); err != nil {
				t.Fatal(err)
			}
			p.loseCatalog(2)
			exec(t, boss, revoke, "REVOKE INSERT ON t FROM anna")
			wantDenied(t, anna, "RECEIVE FROM c", "ACK CONSUMER c RECEIPTS '{"+receipt+"}'", "SELECT nextval('t_id_seq')")
			eventually(t, boss, "{1}", "SELECT array_agg(entry_id)::text FROM walle.deliveries WHERE consumer = 'c'")
		})
	}
}

// The sequencer must not judge a transaction by the committed rights if the transaction has granted the privilege itself.
func TestSequencerAcceptsOwnGrant(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 3, "anna")
		boss, there := p.as("walle", 0), p.as("walle", 2)
		exec(t, boss, "CREATE TABLE t (n int UNIQUE) WITH (members = '{n1}')")
		exec(t, there, "BEGIN", "GRANT INSERT ON t TO anna", "SET ROLE anna")
		p.loseCatalog(2)
		exec(t, boss, "CREATE ROLE other")
		exec(t, there, "INSERT INTO t VALUES (1)")
	})
}

// The members of an independent stream must not let a node that has missed a REVOKE begin a claim with the old grants.
func TestMembersConfirmGrants(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 3, "anna")
		boss := p.as("walle", 0)
		exec(t, boss, "CREATE STREAM kept WITH (independent)", "CREATE STREAM revoked WITH (independent)", "GRANT INSERT ON kept, revoked TO anna")
		anna := p.as("anna", 2)
		p.loseCatalog(2)
		exec(t, boss, "REVOKE INSERT ON revoked FROM anna")
		wantRetriable(t, anna, "CLAIM STREAM revoked NOWAIT")
		exec(t, anna, "CLAIM STREAM kept", "INSERT INTO kept VALUES ('a')")
	})
}

// A tail that begins on a node that is cut off must get no new entry if its role or its name has lost the stream meanwhile.
// The entries reach the node long before the change does.
func TestTailRepeatsItsChecks(t *testing.T) {
	for change, want := range map[string]string{
		"REVOKE SELECT ON s FROM anna": "42501", "ALTER STREAM s RENAME TO old": "40001", "CREATE ROLE other": "",
	} {
		runCase(t, change, func(t *testing.T) {
			p := servePeople(t, 3, "anna")
			boss := p.as("walle", 0)
			exec(t, boss, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s VALUES (1)", "GRANT SELECT ON s TO anna")
			anna := p.as("anna", 2)
			exec(t, anna, "TABLE s")
			p.isolate(2)
			exec(t, boss, "INSERT INTO s VALUES (2)", "RELEASE STREAM s", change)
			exec(t, anna, "BEGIN", "DECLARE c CURSOR FOR SELECT n FROM tail('s', 1)")
			wantFetched(t, anna, 1)
			heal := p.loseCatalog(2)
			healed := make(chan struct{})
			time.AfterFunc(time.Minute, func() { heal(); close(healed) })
			defer func() { <-healed }()
			if want == "" {
				wantFetched(t, anna, 2)
			} else if got := run(anna, "FETCH 1 FROM c"); !strings.HasPrefix(got, want) {
				t.Errorf("the tail ends with %q, want %s", got, want)
			}
		})
	}
}

// A former owner must not set a counter through a node that learns of the new owner only during the call.
func TestSetvalChecksNewOwner(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p, boss := serveOwned(t, 3)
		anna := p.as("anna", 2)
		var counter string // its OID, because looking up a name would refresh the catalog
		if err := anna.QueryRow(t.Context(), "SELECT 't_id_seq'::regclass::oid::text").Scan(&counter); err != nil {
			t.Fatal(err)
		}
		heal := p.isolate(2)
		exec(t, boss, "ALTER TABLE t OWNER TO ben")
		set := outcomeOf(anna, "SELECT setval("+counter+", 1)")
		time.Sleep(3 * time.Second)
		heal()
		if code := <-set; code != "42501" && code != "57P03" {
			t.Errorf("setval() gets %q", code)
		}
	})
}

// A tail must not follow a stream under its former name, if its node learns of the rename while the tail is starting.
func TestTailStartsDuringRename(t *testing.T) {
	for delay := 500 * time.Millisecond; delay < 6*time.Second; delay += time.Second {
		runCase(t, delay.String(), func(t *testing.T) {
			s := serve(t, 3)
			boss, there := s.connect(0), s.connect(2)
			exec(t, boss, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s VALUES (1)")
			exec(t, there, "TABLE s", "SET statement_timeout = '1min'")
			s.isolate(2)
			exec(t, boss, "INSERT INTO s VALUES (2), (3)", "RELEASE STREAM s", "ALTER STREAM s RENAME TO old")
			tailed := outcomeOf(there, "SELECT n FROM tail('s', 3) LIMIT 1")
			time.Sleep(delay)
			s.nodes.Lose(func(replication.Envelope) bool { return false })
			if code := <-tailed; code == "" {
				t.Error("the tail returns an entry of the renamed stream")
			}
		})
	}
}
