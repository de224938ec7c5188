package sqltests_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestSerializableWithoutBlock fails if the statements before a Sync can append although what they have read has grown.
func TestSerializableWithoutBlock(t *testing.T) {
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
