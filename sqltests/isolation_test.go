package sqltests_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// TestSerializableWithoutBlock_Slow fails if the statements before a Sync can append although what they have read has grown.
func TestSerializableWithoutBlock_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	worker, rival := connect(t, c.DSN(1)), connect(t, c.DSN(1))
	mustExec(t, worker, "CREATE STREAM ledger (cents bigint) WITH (writers = 'any')",
		"SET default_transaction_isolation = 'serializable'")
	p := worker.PgConn().StartPipeline(t.Context())
	defer p.Close()
	p.SendQueryParams("SELECT sum(cents) FROM ledger", nil, nil, nil, nil)
	p.SendFlushRequest()
	if err := p.Flush(); err != nil {
		t.Fatal(err)
	}
	read, err := p.GetResults()
	if err != nil {
		t.Fatal(err)
	}
	if err := read.(*pgconn.ResultReader).Read().Err; err != nil {
		t.Fatal(err)
	}
	mustExec(t, rival, "INSERT INTO ledger VALUES (-80)")
	p.SendQueryParams("INSERT INTO ledger VALUES (-80)", nil, nil, nil, nil)
	if err := p.Sync(); err != nil {
		t.Fatal(err)
	}
	wantCode(t, "an append after an outdated read", p.Close(), "40001")
	if n := texts(t, rival, "SELECT count(*) FROM ledger")[0]; n != "1" {
		t.Errorf("%s entries, want 1", n)
	}
}

// TestLastEntry_Slow fails if lastval() or walle.last_entry_id is wrong or comes with a warning, or if DISCARD leaves the id
// to the session's next client.
func TestLastEntry_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	cfg, err := pgx.ParseConfig(cluster(t, 1).DSN(1))
	if err != nil {
		t.Fatal(err)
	}
	warnings := 0
	cfg.OnNotice = func(*pgconn.PgConn, *pgconn.Notice) { warnings++ }
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	mustExec(t, conn, "CREATE STREAM orders (id text) WITH (writers = 'any', key = 'id')")
	const skipped = "BEGIN; INSERT INTO orders VALUES ('a') ON CONFLICT (id) DO NOTHING; COMMIT; "
	for _, step := range []struct{ sql, want string }{
		{"BEGIN; INSERT INTO orders VALUES ('a'), ('b'); COMMIT; SELECT lastval()", `2, reported "2", 0 warnings`},
		{"SELECT lastval() FROM generate_series(1, 3)", `2, reported "2", 0 warnings`},
		{skipped + "SELECT currval('orders_entry_id_seq')", `2, reported "", 0 warnings`},
	} {
		warnings = 0
		results, err := conn.PgConn().Exec(t.Context(), step.sql).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprintf("%s, reported %q, %d warnings",
			results[len(results)-1].Rows[0][0], conn.PgConn().ParameterStatus("walle.last_entry_id"), warnings)
		if got != step.want {
			t.Errorf("%s\ngot %s, want %s", step.sql, got, step.want)
		}
	}
	mustExec(t, conn, "CREATE STREAM owned")
	const owned = "CLAIM STREAM owned; INSERT INTO owned VALUES ('c')"
	for _, appends := range []string{"INSERT INTO orders VALUES ('c')", owned} {
		for _, discard := range []string{"DISCARD ALL", "DISCARD SEQUENCES"} {
			mustExec(t, conn, appends, discard)
			_, err = conn.Exec(t.Context(), "SELECT lastval()")
			wantCode(t, "lastval() after "+discard, err, "55000")
		}
	}
}
