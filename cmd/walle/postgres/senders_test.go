//go:build linux

package postgres_test

import (
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// Replication clients must not keep a switch from ending with a clean shutdown: neither a logical one that confirms
// nothing, nor a base backup that reads nothing.
func TestOtherSenders_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	flags := []string{"--set=wal_level=logical", "--set=wal_sender_timeout=0"}
	a := d.primary(flags...)
	b := d.standby("b", flags...)
	connect := func() *pgconn.PgConn {
		conn, err := pgconn.Connect(d.ctx, pgrig.URL(a.addr)+"&replication=database&application_name=other")
		d.must(err)
		t.Cleanup(func() { _ = conn.Conn().Close() })
		return conn
	}
	a.sql("CREATE PUBLICATION changes FOR TABLE t", "SELECT pg_create_logical_replication_slot('reader', 'pgoutput')")
	d.must(pglogrepl.StartReplication(d.ctx, connect(), "reader", 0,
		pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'changes'"}}))
	connect().Exec(d.ctx, "BASE_BACKUP (CHECKPOINT 'fast')")
	a.shows("SELECT string_agg(state, ' ' ORDER BY state) FROM pg_stat_replication WHERE application_name = 'other'", "backup streaming")
	a.sql("INSERT INTO t VALUES (2)")

	d.does("switch", "--to", b.name)
	b.sql("INSERT INTO t VALUES (3)")
	a.listed(roster.Standby).shows(values, "1,2,3")
	d.must(expect(!strings.Contains(a.log(), "immediate shutdown"), "the primary was aborted"))
	a.awaitLog("disconnecting a replication client")
}
