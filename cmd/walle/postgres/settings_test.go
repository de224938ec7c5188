//go:build linux

package postgres_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// A change must show until it is in effect. A restart must be refused if the server would not come back, but not because
// it lacks something that only a restart can provide.
func TestChangeSettings_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary("-c", "max_connections=21") // which overrides the file
	since := a.sql("ALTER SYSTEM SET shared_preload_libraries = 'misspelled'", started)
	d.declines(`could not access file "misspelled"`, "restart")
	a.sql("ALTER SYSTEM RESET ALL")
	d.must(rig.WriteFile(a.data+"/pg_hba.conf", []byte("local all all md5\nhost all all all md5\nhost replication all all md5\n")))
	d.declines("no pg_hba.conf entry for replication", "restart")
	a.shows(started, since)

	a.sql("ALTER SYSTEM SET shared_preload_libraries = 'plpgsql'")
	a.appendTo("postgresql.conf", "work_mem = plenty")
	a.awaitLog("postgresql.conf: setting could not be applied")
	a.shows("SELECT now() > pg_conf_load_time() + '2s'", "t") // PostgreSQL reports a file's time in whole seconds
	a.appendTo("postgresql.conf", "work_mem = 5MB")
	a.appendTo("pg_hba.conf", "local replication all md5")
	a.lists("shared_preload_libraries is not in effect", "pg_hba.conf has changed since it was loaded")
	d.must(expect(!strings.Contains(a.log(), "max_connections is not in effect"), "an overridden setting is reported"))

	for range 9 { // the supervisor has the tenth WAL sender
		a.await(func(ctx context.Context) error {
			conn, err := pgconn.Connect(ctx, pgrig.URL(a.addr)+"&replication=true")
			if err == nil {
				t.Cleanup(func() { _ = conn.Close(d.ctx) })
			}
			return err
		})
	}
	d.does("restart")
	a.shows("SHOW shared_preload_libraries", "plpgsql")
	a.exports("warnings.* 0")
}
