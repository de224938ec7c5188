package verify

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/tools/longtest"
)

// Evicted entries must be verified in the archive, and an eviction during the run must not count as a failure.
func TestArchivedEntries_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, dir := t.Context(), t.TempDir()
	o := options{cluster: client.Flags{DSN: clienttest.Start(t).URL()}}
	conn, err := pgx.Connect(ctx, o.cluster.DSN)
	must(err)
	defer conn.Close(context.Background())
	exec := func(statements ...string) {
		for _, s := range statements {
			_, err := conn.Exec(ctx, s)
			must(err)
		}
	}
	newReport := func() *report { return &report{out: io.Discard, bar: terminal.NewBar(io.Discard)} }
	const insert = "INSERT INTO s (data) SELECT 'x' FROM generate_series(1, 10)"
	exec("ALTER CLUSTER SET (archive = '"+dir+"')", "CREATE STREAM s", "CLAIM STREAM s", insert)

	v := &clusterVerifier{report: newReport(), nodes: make(map[string]*pgx.Conn)}
	defer v.close()
	streams, err := v.open(ctx, conn.Config())
	must(err)
	exec("ALTER STREAM s SET (local_retention = '1s')")
	for first := 0; first != 11; <-time.After(20 * time.Millisecond) {
		must(conn.QueryRow(ctx, "SELECT first_local_entry_id FROM walle.streams").Scan(&first))
	}
	must(v.stream(ctx, streams[0]))
	if v.report.Unread != nil || v.report.Findings != nil {
		t.Fatalf("an eviction during the run gives %+v", v.report)
	}

	exec("ALTER STREAM s RESET (local_retention)", insert)
	r := newReport()
	must(verifyCluster(ctx, o, r))
	if r.Entries != 20 || r.Unread != nil || r.Findings != nil {
		t.Fatalf("an intact stream gives %+v", r)
	}
	objects, _ := filepath.Glob(filepath.Join(dir, "*", "entries", "*", "*"))
	must(os.Truncate(objects[0], 10))
	r = newReport()
	must(verifyCluster(ctx, o, r))
	if len(r.Findings) != 1 || !strings.Contains(r.Findings[0].What, objects[0]) {
		t.Fatalf("an object that is cut off gives %+v", r)
	}
	must(os.Remove(filepath.Join(dir, "archive.json")))
	r = newReport()
	must(verifyCluster(ctx, o, r))
	if r.Findings != nil || len(r.Unread) != 1 {
		t.Fatalf("an archive that is not mounted gives %+v", r)
	}
}
