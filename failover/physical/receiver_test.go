//go:build linux

package physical

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/failover/wal"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// A server must keep the WAL that follows NewReceiver, however long it takes until Start (P7).
func TestSlot_Slow(t *testing.T) {
	longtest.Slow(t)
	_, err := installed.Server(installed.Supported())
	installed.Need(t, err)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "walle-pg-")
	must(err)
	defer os.RemoveAll(dir)
	rig, err := pgrig.New(dir, installed.Supported())
	must(err)
	_, err = rig.Run(ctx, "initdb", "--no-sync", "--username=postgres", "--wal-segsize=1", "data")
	must(err)
	server, err := launch.Start(rig.Command(ctx, "postgres", "-D", "data", "-F", "-h", "", "-k", dir), rig.Path("log"))
	must(err)
	defer server.End(ctx, syscall.SIGQUIT)
	connect := func(options string) (conn *pgconn.PgConn) {
		must(server.Await(ctx, func(ctx context.Context) (err error) {
			conn, err = pgconn.Connect(ctx, "user=postgres dbname=postgres port=5432 host="+dir+options)
			return err
		}))
		return conn
	}

	r, err := NewReceiver(ctx, connect(" replication=true"))
	must(err)
	defer r.Close()
	session := connect("")
	defer session.Close(ctx)
	results, err := session.Exec(ctx, "SELECT pg_current_wal_lsn();"+strings.Repeat("SELECT pg_switch_wal(); CHECKPOINT;", 3)).ReadAll()
	must(err)
	from, err := wal.ParsePosition(string(results[0].Rows[0][0]))
	must(err)
	must(r.Start(1, from))
	_, err = r.Next(ctx)
	must(err)
}
