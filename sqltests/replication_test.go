package sqltests_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// replica is a program on pglogrepl.
type replica struct {
	testing.TB
	conn    *pgconn.PgConn
	columns []*pglogrepl.RelationMessageColumn
	end     pglogrepl.LSN // of the last transaction
}

func newReplica(t testing.TB, dsn string) *replica {
	t.Helper()
	return &replica{TB: t, conn: connect(t, dsn+"&replication=database").PgConn()}
}

func (r *replica) exec(command string) error {
	_, err := r.conn.Exec(r.Context(), command).ReadAll()
	return err
}

func (r *replica) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *replica) create(slot string, temporary bool) {
	r.Helper()
	_, err := pglogrepl.CreateReplicationSlot(r.Context(), r.conn, slot, "pgoutput",
		pglogrepl.CreateReplicationSlotOptions{Temporary: temporary})
	r.must(err)
}

func (r *replica) start(slot, stream string, from pglogrepl.LSN) error {
	err := pglogrepl.StartReplication(r.Context(), r.conn, slot, from, pglogrepl.StartReplicationOptions{
		PluginArgs: []string{"proto_version '2'", "publication_names '" + stream + "'", "messages 'true'"}})
	if err != nil {
		r.awaitReady()
	}
	return err
}

func (r *replica) awaitReady() {
	for {
		m, err := r.conn.ReceiveMessage(r.Context())
		if _, ready := m.(*pgproto3.ReadyForQuery); ready || err != nil {
			return
		}
	}
}

// message returns the next message of the plugin.
func (r *replica) message() (pglogrepl.XLogData, error) {
	ctx, cancel := context.WithTimeout(r.Context(), driverTimeout)
	defer cancel()
	for {
		m, err := r.conn.ReceiveMessage(ctx)
		if failure, ok := m.(*pgproto3.ErrorResponse); ok {
			r.awaitReady()
			err = pgconn.ErrorResponseToPgError(failure)
		}
		if err != nil {
			return pglogrepl.XLogData{}, err
		}
		if data, ok := m.(*pgproto3.CopyData); ok && data.Data[0] == pglogrepl.XLogDataByteID {
			return pglogrepl.ParseXLogData(data.Data[1:])
		}
	}
}

// next returns the rows of the next transaction, without their terms and times.
func (r *replica) next() (string, error) {
	var rows []string
	for {
		xlog, err := r.message()
		if err != nil {
			return "", err
		}
		parsed, err := pglogrepl.Parse(xlog.WALData)
		r.must(err)
		switch m := parsed.(type) {
		case *pglogrepl.RelationMessage:
			r.columns = m.Columns
		case *pglogrepl.InsertMessage:
			row := string(m.Tuple.Columns[0].Data)
			for i, c := range m.Tuple.Columns[3:] {
				row += fmt.Sprintf(" %s=%s", r.columns[3+i].Name, c.Data)
			}
			rows = append(rows, row)
		case *pglogrepl.CommitMessage:
			r.end = m.TransactionEndLSN
			return strings.Join(rows, ", "), nil
		}
	}
}

func (r *replica) receives(rows ...string) {
	r.Helper()
	for _, want := range rows {
		if got, err := r.next(); got != want {
			r.Fatalf("received %q (%v), want %q", got, err, want)
		}
	}
}

// stop confirms what was received, and leaves copy mode.
func (r *replica) stop() {
	r.Helper()
	r.must(pglogrepl.SendStandbyStatusUpdate(r.Context(), r.conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: r.end}))
	_, err := pglogrepl.SendStandbyCopyDone(r.Context(), r.conn)
	r.must(err)
}

// TestReplication_Slow fails where a program that speaks the replication protocol itself misses an entry, or goes on when it
// must not.
func TestReplication_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	t.Run("interrupted", func(t *testing.T) { // alone, since it drops the sync slots that have no stream yet
		numbers(t, c, "interrupted")
		testSyncInterrupted(t, c)
	})
	for name, test := range map[string]func(*testing.T, *sqltests.Cluster, *pgx.Conn){
		"resume": testSlotResumes, "temporary": testTemporarySlot, "snapshot": testSlotSnapshot, "ended": testStreamingEnds,
		"elsewhere": testPositionFromElsewhere, "sums": testSums, "stored": testStoredPositions, "earlier": testEarlierPosition,
		"plus": testCommitPlusOne, "groups": testGroups, "bookmark": testBookmark,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c, numbers(t, c, name))
		})
	}
	t.Run("psycopg2", func(t *testing.T) {
		t.Parallel()
		application(t, python(t, "psycopg2"), "testdata/psycopg2_replication.py", c.DSN(1))
	})
}

// numbers creates a stream with three entries, and returns its writer.
func numbers(t *testing.T, c *sqltests.Cluster, name string) *pgx.Conn {
	conn := connect(t, c.DSN(1))
	mustExec(t, conn, fmt.Sprintf(`CREATE STREAM "%s" (n int)`, name), fmt.Sprintf(`CLAIM STREAM "%s"`, name))
	appendEach(t, conn, name, 10, 20, 30)
	return conn
}

// appendEach appends each number in a transaction of its own.
func appendEach(t *testing.T, conn *pgx.Conn, stream string, numbers ...int) {
	for _, n := range numbers {
		mustExec(t, conn, fmt.Sprintf(`INSERT INTO "%s" VALUES (%d)`, stream, n))
	}
}

// testSlotResumes: another node goes on at what was confirmed, or at a later position that the subscriber has kept.
func testSlotResumes(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	r, other := newReplica(t, c.DSN(2)), newReplica(t, c.DSN(3))
	system, err := pglogrepl.IdentifySystem(t.Context(), r.conn)
	r.must(err)
	r.create("resume", false)
	wantCode(t, "a position in the future", r.start("resume", "resume", 0x4F), "22023")
	wantCode(t, "an unknown slot", r.start("nothing", "resume", 0), "42704")
	r.must(r.start("resume", "resume", system.XLogPos))
	r.receives("1 n=10")
	wantCode(t, "a slot in use", other.start("resume", "resume", 0), "55006")
	wantCode(t, "the drop of a slot in use", other.exec("DROP_REPLICATION_SLOT resume"), "55006")
	r.stop()
	mustExec(t, writer, "CREATE STREAM another")
	wantCode(t, "another stream", other.start("resume", "another", 0), "55000")
	other.must(other.start("resume", "resume", 0))
	other.receives("2 n=20")
	other.stop()

	r.must(r.start("resume", "resume", 0x3F))
	mustExec(t, writer, "ALTER STREAM resume ADD COLUMN note text", "INSERT INTO resume VALUES (40, 'new')")
	r.receives("4 n=40 note=new")
	dropping := other.conn.Exec(t.Context(), "DROP_REPLICATION_SLOT resume WAIT")
	r.must(r.conn.Close(t.Context()))
	other.must(dropping.Close())
}

// testTemporarySlot: it keeps its position, and ends with its session.
func testTemporarySlot(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	const listed = "SELECT coalesce(max(confirmed_flush_lsn)::text, 'gone') FROM pg_replication_slots WHERE temporary"
	r := newReplica(t, c.DSN(2))
	r.create("brief", true)
	for _, row := range []string{"1 n=10", "2 n=20"} {
		r.must(r.start("brief", "temporary", 0))
		r.receives(row)
		r.stop()
	}
	waitFor(t, writer, "0/2F", listed)
	r.must(r.conn.Close(t.Context()))
	waitFor(t, writer, "gone", listed)
}

// testSlotSnapshot: a subscriber copies no row that the slot sends too, and can go on if it has dropped that slot early.
func testSlotSnapshot(t *testing.T, c *sqltests.Cluster, _ *pgx.Conn) {
	const create = "CREATE_REPLICATION_SLOT pg_1_sync_2_3 LOGICAL pgoutput (SNAPSHOT 'use')"
	r := newReplica(t, c.DSN(2))
	wantCode(t, "a snapshot without a transaction", r.exec(create), "25P01")
	r.must(r.exec("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ"))
	r.must(r.exec(create))
	var copied strings.Builder
	if _, err := r.conn.CopyTo(t.Context(), &copied, "COPY snapshot TO STDOUT"); err != nil || copied.Len() > 0 {
		t.Errorf("copied %q, %v", &copied, err)
	}
	r.must(r.exec("COMMIT"))
	r.must(r.exec("DROP_REPLICATION_SLOT pg_1_sync_2_3"))
	r.must(r.start("pg_1_sync_2_3", "snapshot", 0x2F))
	r.receives("", "3 n=30") // a sync worker gets an empty transaction first
}

// testPositionFromElsewhere: a slot that is new, restored or restarted takes no position beyond its own. One that has
// streamed does, although it was told nothing.
func testPositionFromElsewhere(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	r := newReplica(t, c.DSN(2))
	r.create("unbound", false)
	wantRefusal(t, r.start("unbound", "elsewhere", 0x2F), "was not sent by")
	for _, statement := range []string{"CREATE CONSUMER restored ON elsewhere FROM 2", "ALTER CONSUMER restored RESTART FROM 2"} {
		mustExec(t, writer, statement)
		wantRefusal(t, r.start("restored", "elsewhere", 0x2F), "was not sent by")
		r.must(r.start("restored", "elsewhere", 0x1F))
		r.stop()
		r.must(r.start("restored", "elsewhere", 0x2F))
		r.receives("3 n=30")
		r.stop()
		r.end = 0
	}
}

func wantRefusal(t *testing.T, err error, message string) {
	t.Helper()
	wantCode(t, message, err, "55000")
	if !strings.Contains(fmt.Sprint(err), message) {
		t.Errorf("%v, want %q", err, message)
	}
}

// testStreamingEnds: a subscriber that waits for entries is told when it may get no more.
func testStreamingEnds(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	mustExec(t, writer, "CREATE ROLE feed")
	r := newReplica(t, c.DSN(2))
	r.create("ended", false)
	for _, step := range []struct{ statement, code, hint string }{
		{"REVOKE SELECT ON ended FROM feed", "42501", "needs SELECT"},
		{"ALTER ROLE feed NOREPLICATION", "42501", "ALTER ROLE"},
		{"SELECT pg_cancel_backend(active_pid) FROM pg_replication_slots WHERE slot_name = 'ended'", "57014", ""},
		{"ALTER CONSUMER ended RESTART", "WA001", "Start the replication again"},
		{"ALTER CONSUMER ended RENAME TO moved FORCE", "WA001", "Start the replication again"},
		{"DROP STREAM ended CASCADE FORCE", "WA001", "Start the replication again"},
	} {
		mustExec(t, writer, "GRANT SELECT ON ended TO feed", "ALTER ROLE feed REPLICATION",
			"ALTER CONSUMER IF EXISTS moved RENAME TO ended")
		r.must(r.exec("SET ROLE feed"))
		r.must(r.start("ended", "ended", 0))
		r.receives("1 n=10", "2 n=20", "3 n=30")
		mustExec(t, writer, step.statement)
		_, err := r.next()
		wantCode(t, step.statement, err, step.code)
		if told, ok := errors.AsType[*pgconn.PgError](err); ok && !strings.Contains(told.Hint, step.hint) {
			t.Errorf("%s: the hint is %q, want %q", step.statement, told.Hint, step.hint)
		}
	}
}

// testSchemaRevoked: streaming ends with the USAGE on the schema. No other test may run in the cluster meanwhile.
func testSchemaRevoked(t *testing.T, c *sqltests.Cluster, conn *pgx.Conn) {
	mustExec(t, conn, "CREATE ROLE feed REPLICATION", "GRANT SELECT ON s TO feed")
	r := newReplica(t, c.DSN(1))
	r.must(r.exec("SET ROLE feed"))
	r.create("revoked", true)
	r.must(r.start("revoked", "s", 0x1F))
	mustExec(t, conn, "REVOKE USAGE ON SCHEMA public FROM PUBLIC")
	_, err := r.next()
	wantCode(t, "without USAGE", err, "42501")
	r.must(r.exec("DROP_REPLICATION_SLOT revoked"))
}

// TestReplicationWithoutMajority_Slow fails where a subscriber goes on in a recovered stream, which may have issued its ids
// again, or where libpq would come back for ever to a node that is cut off.
func TestReplicationWithoutMajority_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	conn, r := connect(t, c.DSN(1)), newReplica(t, c.DSN(1))
	mustExec(t, conn, "CREATE STREAM s (n int) WITH (members = '{n1,n3}', lease = '1s')", "CLAIM STREAM s",
		"INSERT INTO s VALUES (10)", "RELEASE STREAM s")
	r.create("s", false)
	r.must(r.start("s", "s", 0))
	r.receives("1 n=10")
	r.stop()
	testSchemaRevoked(t, c, conn)
	r.must(c.Act(t.Context(), 3, "stop"))
	ctx, cancel := context.WithTimeout(t.Context(), driverTimeout)
	defer cancel()
	poll(t, ctx, "the recovery", func() error { return refusalOf(t, conn, "ALTER STREAM s RECOVER FROM n1") })
	waitFor(t, conn, "lost", "SELECT wal_status FROM pg_replication_slots")
	waitFor(t, conn, "lost", "SELECT state FROM walle.consumers")
	wantRefusal(t, r.start("s", "s", r.end), "can no longer get changes")

	r.must(c.Act(t.Context(), 2, "kill"))
	hosts := fmt.Sprintf("postgres://app@%s,%s/walle?replication=database", c.Addr(1), c.Addr(2))
	out, _ := exec.CommandContext(ctx, installed.Client(t, "psql"), "-X", hosts).CombinedOutput()
	if _, second := c.HostPort(2); !strings.Contains(string(out), "port "+second) {
		t.Errorf("libpq has not tried its second host: %s", out)
	}
}
