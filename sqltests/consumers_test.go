package sqltests_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// TestConsumerResumes_Slow fails if CLAIM CONSUMER does not tell a standby, or a reader after a crash, where to go on, or if
// an ACK overtakes the result that was sent before it.
func TestConsumerResumes_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	claim := func(conn *pgx.Conn, how, want string) {
		t.Helper()
		var stream, reader string
		var tail, next int64
		err := conn.QueryRow(t.Context(), how).Scan(&stream, nil, &reader, &tail, nil, nil, &next, nil)
		if got := fmt.Sprintf("%s reads %s from %d to %d", reader, stream, next, tail); err != nil || got != want {
			t.Fatalf("%s: %q, %v; want %q", how, got, err, want)
		}
	}
	first, standby := connect(t, c.DSN(1)), connect(t, c.DSN(1))
	mustExec(t, first, "CREATE STREAM input", "CLAIM STREAM input", "INSERT INTO input (data) VALUES ('a'), ('b'), ('c')",
		"RELEASE STREAM input", "CREATE STREAM output WITH (lease = '200ms')", "CLAIM STREAM output",
		"CREATE CONSUMER c ON input WITH (lease = '200ms')",
		"CREATE STREAM letters (k text) WITH (writers = 'any', key = 'k')")
	claim(first, "CLAIM CONSUMER c WITH (reader = 'anna')", "anna reads input from 1 to 3")
	var batch pgx.Batch
	batch.Queue("INSERT INTO output (data) VALUES ($1)", []byte("A"))
	batch.Queue("ACK CONSUMER c TO $1", 1)
	batch.Queue("SELECT 1 / $1::int", 0)
	if first.SendBatch(t.Context(), &batch).Close() == nil {
		t.Fatal("the batch does not fail at its end")
	}
	if got := one(t, standby, "SELECT count(*)::text FROM output"); got != "1" {
		t.Errorf("the input is acknowledged, and the output has %s entries", got)
	}
	wantAckRefusedBehind(t, first, "INSERT INTO output (data) VALUES ('B'), (null)")
	wantAckRefusedBehind(t, first, "INSERT INTO letters (k, version) VALUES ('B', 2)")
	first.Close(t.Context())
	mustExec(t, standby, "ALTER STREAM input RENAME TO renamed")
	claim(standby, "CLAIM CONSUMER c WITH (reader = 'ben')", "ben reads renamed from 2 to 3")
	mustExec(t, standby, "ACK CONSUMER c TO 2")
	claim(standby, "RENEW CONSUMER c", "ben reads renamed from 3 to 3")

	for _, action := range []string{"kill", "start"} {
		if err := c.Act(t.Context(), 1, action); err != nil {
			t.Fatal(err)
		}
	}
	claim(connect(t, c.DSN(1)), "CLAIM CONSUMER c WITH (reader = 'cleo')", "cleo reads renamed from 3 to 3")
}

// wantAckRefusedBehind sends an INSERT that fails and an ACK in one pipeline, each with its own Sync.
func wantAckRefusedBehind(t *testing.T, conn *pgx.Conn, insert string) {
	t.Helper()
	pipeline := conn.PgConn().StartPipeline(t.Context())
	for _, statement := range []string{insert, "ACK CONSUMER c TO 2"} {
		pipeline.SendQueryParams(statement, nil, nil, nil, nil)
		pipeline.SendPipelineSync()
		pipeline.SendFlushRequest() // it does not end the pipeline
	}
	if err := pipeline.Flush(); err != nil {
		t.Fatal(err)
	}
	err := pipeline.Close() // it returns the last error
	if told, ok := errors.AsType[*pgconn.PgError](err); !ok || told.Code != "40001" {
		t.Errorf("the ACK behind %s: %v", insert, err)
	}
	mustExec(t, conn, "ACK CONSUMER c TO 1") // the client knows of the error now
}
