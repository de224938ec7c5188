package sqltests_test

import (
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/walle-log/walle/sqltests"
)

// testSyncInterrupted: a table's sync fails if the apply worker has come back without a position since the sync worker
// connected, at whichever step that was. As the hint says, the next attempt goes on.
func testSyncInterrupted(t *testing.T, c *sqltests.Cluster) {
	const stream, slot = "interrupted", "pg_4_sync_5_6"
	worker := func(node int) *replica {
		r := newReplica(t, c.DSN(node))
		r.must(r.exec("SELECT set_config('search_path', '', false); SET extra_float_digits = 3"))
		return r
	}
	apply := func(from pglogrepl.LSN) {
		r := worker(2)
		r.must(r.start(stream, stream, from))
		r.stop()
	}
	interrupted := func(when string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "synchronization was interrupted (SQLSTATE 55000)") {
			t.Fatalf("%s: %v", when, err)
		}
	}
	worker(2).create(stream, false)
	apply(0)

	sync := worker(3)
	sync.create(slot, false)
	apply(0)
	interrupted("before the slot has a stream", sync.start(slot, stream, 0x8))

	sync = worker(3)
	apply(0)
	interrupted("before the second attempt streams", sync.start(slot, stream, 0x8))

	sync = worker(3)
	sync.must(sync.start(slot, stream, 0x8))
	sync.receives("", "1 n=10")
	sync.must(pglogrepl.SendStandbyStatusUpdate(t.Context(), sync.conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: sync.end}))
	apply(0)
	_, err := pglogrepl.SendStandbyCopyDone(t.Context(), sync.conn)
	interrupted("while it streams", err)

	sync = worker(3)
	sync.must(sync.start(slot, stream, 0x1F))
	sync.receives("", "2 n=20")
	apply(0x1F) // one that has a position interrupts nothing
	sync.stop()
}
