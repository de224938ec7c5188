package pgfront_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication/node"
)

// A quota that was reached before COMMIT must refuse the whole transaction, and not only its rows.
func TestDraftBeyondQuota(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		leader, _ := fillQuota(t)
		for _, table := range []string{"fresh VALUES (1)", "plain VALUES ('x')", "log VALUES ('x')"} {
			exec(t, leader, "BEGIN", "CREATE TABLE fresh (n int)", "INSERT INTO "+table)
			refused(t, leader, "COMMIT", "53100")
			refused(t, leader, "TABLE fresh", "42P01")
		}
		exec(t, leader, "CREATE TABLE empty (n int); INSERT INTO events (k, version) VALUES (1, 1) ON CONFLICT DO NOTHING")
		exec(t, leader, "RESET ROLE", "BEGIN", "ALTER ROLE tenant RESET max_stored_bytes", "INSERT INTO events (k) VALUES (2)", "COMMIT")
		eventually(t, leader, "{1,2}", "SELECT array_agg(k ORDER BY k)::text FROM events")
	})
}

// lowDisk is a storage whose free space is below its reserve on demand.
type lowDisk struct {
	node.Storage
	isLow *atomic.Bool
}

func (d lowDisk) Space() node.Space {
	if d.isLow.Load() {
		return node.Space{Free: 1 << 29, Total: 1 << 40, Reserve: 1 << 30, Room: node.RoomLow}
	}
	return d.Storage.Space()
}

// Such a disk still takes the entry of a draft. It must refuse the whole transaction, and not only its rows.
func TestDraftOnFullDisk(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		nodes, isLow := enginetest.New(t, 1), new(atomic.Bool)
		nodes.Nodes[0].Wrap = func(s node.Storage) node.Storage { return lowDisk{s, isLow} }
		nodes.Nodes[0].Stop()
		nodes.Nodes[0].Start()
		s := serveNodes(t, nodes)
		conn := s.connect(0)
		exec(t, conn, "CREATE TABLE old (n int)", "CREATE TABLE spare (n int)", "CREATE STREAM log (n int)", "CLAIM STREAM log")
		for _, table := range []string{"fresh", "old", "log"} {
			isLow.Store(false)
			exec(t, conn, "BEGIN", "CREATE TABLE fresh (n int)", "INSERT INTO "+table+" VALUES (1)")
			isLow.Store(true)
			refused(t, conn, "COMMIT", "53100")
			refused(t, conn, "TABLE fresh", "42P01")
		}
		// A program may repeat such a migration for hours, so it must not use up the table's limit of former rules.
		exec(t, conn, "BEGIN", "ALTER TABLE old ADD CHECK (n > 0)", "INSERT INTO old VALUES (1)")
		refused(t, conn, "COMMIT", "53100")
		if d, _ := s.catalogs[0].Snapshot().Stream("old"); len(d.Schema.Checks) > 0 {
			t.Errorf("the refused commit has left %+v", d.Schema.Checks)
		}
		// A mark must neither need more room than a drop, nor outlast a commit that has failed for lack of it.
		exec(t, conn, "BEGIN", "DROP TABLE spare CASCADE", "INSERT INTO old VALUES (1)")
		refused(t, conn, "COMMIT", "53100")
		if left := s.catalogs[0].Snapshot().Preparations(); len(left) > 0 {
			t.Errorf("the refused commit has left %+v", left)
		}
		exec(t, conn, "DROP TABLE old CASCADE", "RELEASE STREAM log", "DROP STREAM log")
	})
}

// The rows of new tables count for the quota together, and before any of them is stored.
func TestNewTablesBeyondQuota(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		const rows = " (v text); INSERT INTO %[1]s SELECT repeat('x', 600000);"
		exec(t, conn, "CREATE ROLE anna", "GRANT CREATE ON SCHEMA public TO anna", "ALTER ROLE anna SET max_stored_bytes = '1MB'", "SET ROLE anna")
		a, b := fmt.Sprintf("CREATE TABLE %s"+rows, "a"), fmt.Sprintf("CREATE TABLE %s"+rows, "b")
		refused(t, conn, a+b, "53100")
		refused(t, conn, "TABLE a", "42P01")
		exec(t, conn, a)
	})
}

// During an upgrade, a commit that needs preparing must be refused, and all others must work.
func TestDraftsBeforeVersion14(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.Version13).connect(0)
		exec(t, conn, "CREATE TABLE t (n int); CREATE TABLE u (n int); ALTER TABLE u ADD UNIQUE (n)", "ALTER TABLE t ADD m int; INSERT INTO t VALUES (1, 2)")
		for _, text := range []string{"CREATE TABLE v (n int); INSERT INTO v VALUES (1)", "ALTER TABLE t ADD UNIQUE (n)", "ALTER TABLE t ALTER n SET NOT NULL"} {
			refused(t, conn, text, "0A000")
		}
		exec(t, conn, "CREATE STREAM s", "ALTER STREAM s RENAME TO r", "DROP STREAM r", "CREATE CONSUMER c ON t", "DROP TABLE t, u CASCADE")
	})
}

// A transaction that has lost a race must not be repeated on another table or role that has got the name meanwhile.
func TestDraftKeepsItsTargets(t *testing.T) {
	const swapTables = "ALTER TABLE t RENAME TO former; CREATE TABLE t (secret int); CREATE ROLE unrelated"
	const swapRoles = "ALTER ROLE r RENAME TO former; CREATE ROLE r"
	for statement, rival := range map[string]string{
		"GRANT SELECT ON t TO r": swapTables, "ALTER TABLE t ADD note text": swapTables,
		"DROP ROLE r": swapRoles, "ALTER ROLE r RENAME TO s": swapRoles,
	} {
		t.Run(statement, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serveVersion(t, 1, state.VersionNewest)
				conn, other := s.connect(0), s.connect(0)
				exec(t, conn, "CREATE TABLE t (n int)", "CREATE ROLE r", "BEGIN", statement)
				exec(t, other, rival)
				refused(t, conn, "COMMIT", "40001")
				eventually(t, conn, "false 1", "SELECT has_table_privilege('r', 't', 'SELECT') || ' ' || count(*) FROM information_schema.columns WHERE table_name = 't'")
			})
		})
	}
}

// Of two transactions that give one name to relations of any kinds, the second must fail, and change nothing.
func TestDraftsRaceForName(t *testing.T) {
	const table, renamed, index, key = "CREATE TABLE x (n int)", "ALTER TABLE u RENAME TO x", "CREATE INDEX x ON t (n)", "ALTER TABLE t ADD CONSTRAINT x UNIQUE (n)"
	const ownKey = "CREATE TABLE v (n int, m int, CONSTRAINT x UNIQUE (n, m))"
	for _, c := range [][2]string{
		{table, index}, {index, table}, {renamed, index}, {index, renamed}, {table, key}, {key, table}, {table, ownKey}, {ownKey, table},
		{"CREATE TABLE a (c serial DEFAULT nextval('a_b_c_seq'))", "CREATE TABLE a_b (c serial)"},
		{"CREATE INDEX i ON t (n); ALTER INDEX i RENAME TO x", table},
	} {
		t.Run(c[0]+", "+c[1], func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serveVersion(t, 1, state.VersionNewest)
				loser, winner := s.connect(0), s.connect(0)
				exec(t, loser, "CREATE TABLE t (n int)", "CREATE TABLE u (n int)", "BEGIN", "CREATE TABLE lost (n int)", c[0])
				exec(t, winner, "BEGIN", c[1], "COMMIT")
				refused(t, loser, "COMMIT", "40001")
				eventually(t, loser, "1", "SELECT count(*)::text FROM pg_class WHERE relname IN ('x', 'a_b_c_seq', 'lost')")
			})
		})
	}
}

// The counter of a new table may take the name that another has given up, but a rename must not make two of one name.
// Before Version14, the name of a counter follows that of its table.
func TestDraftPassesCounterName(t *testing.T) {
	for version, c := range map[state.ClusterVersion]struct{ take, giveUp string }{
		state.Version13: {"ALTER TABLE fresh RENAME TO a", "ALTER TABLE a_b RENAME TO former"},
		state.Version14: {"ALTER SEQUENCE fresh_b_c_seq RENAME TO a_b_c_seq", "ALTER SEQUENCE a_b_c_seq RENAME TO former_c_seq"},
	} {
		runCase(t, c.take, func(t *testing.T) {
			conn := serveVersion(t, 1, version).connect(0)
			exec(t, conn, "CREATE TABLE a_b (c serial)", "BEGIN", "CREATE TABLE fresh (b_c serial)", "SAVEPOINT s")
			refused(t, conn, c.take, "42P07")
			exec(t, conn, "ROLLBACK TO s", c.giveUp, c.take, "COMMIT")
			eventually(t, conn, "{a_b_c_seq,former_c_seq}", "SELECT array_agg(relname ORDER BY relname)::text FROM pg_class WHERE relkind = 'S'")
		})
	}
}

// A new table must not be committed with a default privilege of a role that no longer exists.
func TestDraftForgetsDroppedRole(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serveVersion(t, 1, state.VersionNewest)
		conn, other := s.connect(0), s.connect(0)
		exec(t, conn, "CREATE ROLE gone", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO gone", "BEGIN", "CREATE TABLE t (n int)")
		exec(t, other, "ALTER DEFAULT PRIVILEGES REVOKE SELECT ON TABLES FROM gone", "DROP ROLE gone")
		exec(t, conn, "CREATE ROLE unrelated", "COMMIT")
		eventually(t, conn, "none", "SELECT coalesce(relacl::text, 'none') FROM pg_class WHERE relname = 't'")
	})
}

// A new table that a savepoint brings back must not hand out its numbers again.
func TestDraftKeepsCounterOfDroppedTable(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.VersionNewest).connect(0)
		exec(t, conn, "BEGIN", "CREATE TABLE t (id serial)", "INSERT INTO t DEFAULT VALUES", "SAVEPOINT a", "DROP TABLE t", "SAVEPOINT b",
			"CREATE TABLE u (id serial)", "INSERT INTO u DEFAULT VALUES", "ROLLBACK TO b", "ROLLBACK TO a",
			"CREATE TABLE u (id serial)", "INSERT INTO u DEFAULT VALUES", "INSERT INTO t DEFAULT VALUES", "COMMIT")
		eventually(t, conn, "{1,2} 1", "SELECT array_agg(id ORDER BY id)::text || ' ' || (SELECT id FROM u) FROM t")
	})
}

// A transaction that revokes its own right to append to a claimed stream must not be committed in part.
func TestDraftRevokesItsClaim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "ALTER STREAM s OWNER TO anna")
		exec(t, anna, "CLAIM STREAM s", "BEGIN", "INSERT INTO s VALUES ('x')", "REVOKE INSERT ON s FROM anna")
		refused(t, anna, "COMMIT", "42501")
		eventually(t, boss, "true 0", "SELECT has_table_privilege('anna', 's', 'INSERT') || ' ' || count(*) FROM s")
	})
}

// A batch must not drop a table that it has copied, whichever statement has run the INSERT.
func TestBatchDropsWhatItHasCopied(t *testing.T) {
	for _, copies := range []string{"EXECUTE copies", "EXPLAIN ANALYZE INSERT INTO new SELECT * FROM old"} {
		runCase(t, copies, func(t *testing.T) {
			conn := serve(t, 1).connect(0)
			exec(t, conn, "CREATE TABLE old (n int)", "CREATE TABLE new (n int)", "INSERT INTO old VALUES (1)",
				"PREPARE copies AS INSERT INTO new SELECT * FROM old")
			var batch pgconn.Batch
			batch.ExecParams(copies, nil, nil, nil, nil)
			batch.ExecParams("DROP TABLE old", nil, nil, nil, nil)
			_, err := conn.PgConn().ExecBatch(t.Context(), &batch).ReadAll()
			wantError(t, "the batch", err, "25001")
		})
	}
}
