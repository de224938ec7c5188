package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/verify"
	"github.com/walle-log/walle/tools/longtest"
)

// Two of three nodes are lost for good. The last one goes on, after it was told so while it was stopped,
// and new nodes take the places of the others.
func TestRecover_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 3)
	running := make([]*process, 3)
	for i, n := range list {
		running[i] = n.launch(t, "--cluster", clusterFlag(list))
	}
	for i, n := range list {
		n.wantServing(running[i])
	}
	fill(t, list[0].dial(t), "orders", 100)
	recovers := func(more ...string) *process {
		return launch(t, append([]string{"recover", "--data", list[0].data}, more...)...)
	}
	recovers().wantExit(exitRefused, "is in use")
	mistyped := filepath.Join(t.TempDir(), "n1")
	recovers("--data", mistyped, "--lost", "n2,n3", "--yes").wantExit(exitRefused, "no data of a cluster")
	if _, err := os.Stat(mistyped); err == nil {
		t.Error("the command has made a data directory")
	}
	running[0].terminate()
	recovers().wantExit(exitOK, "node n1", "n1, n2, n3")
	recovers("--lost", "n1,n2").wantExit(exitRefused, "the node of this data directory")
	recovers("--lost", "n2,n9").wantExit(exitRefused, "no such node")
	recovers("--lost", "n3").wantExit(exitRefused, "a majority", `DROP NODE "n3" FORCE`)
	recovers("--lost", "n2,n3", "--yes").wantExit(exitRefused, "node n2 runs at "+list[1].peer)
	recovers("--lost", "", "--yes").wantExit(exitRefused, "--yes needs --lost")
	running[1].kill()
	// An interrupt during the wait for n2 must not make n3, which is still running, seem lost.
	silent, err := net.Listen("tcp", list[1].peer)
	if err != nil {
		t.Fatal(err)
	}
	interrupted := recovers("--lost", "n2,n3", "--yes")
	interrupted.until("printed its --keep", func() bool { return strings.Contains(interrupted.out.String(), "--keep") })
	_ = interrupted.cmd.Process.Signal(os.Interrupt) // if it has ended, it has found n3
	interrupted.wantExit(exitRefused)
	silent.Close()
	running[2].kill()
	recovers("--lost", "n2,n3").wantExit(exitOK, "orders", "is kept: n1.", "must not run", "Nothing is changed yet")
	recovers("--lost", "n2,n3", "--archive", "s3://b/new/").wantExit(exitOK, "reads the archive at s3://b/new.", "issue their ids again")
	recovers("--lost", "n2,n3", "--archive", "new", "--yes").wantExit(exitRefused, "an absolute path")
	recovers("--lost", "n2,n3", "--yes").wantExit(exitOK, "Start node n1")

	list[0].wantServing(list[0].launch(t))
	for alone, entries := list[0].dial(t), 0; entries != 100; { // until the stream has gathered
		if err := alone.QueryRow(t.Context(), "SELECT count(*) FROM orders").Scan(&entries); err != nil && client.Code(err) != cannotConnectNow || err == nil && entries != 100 {
			t.Fatalf("%d entries: %v", entries, err)
		}
	}
	// One copy of three must not look healthy.
	dsn := "postgres://walle@" + list[0].sql + "/walle"
	launch(t, "node", "list", "--dsn", dsn).wantExit(exitOK, "too few copies of 2 streams: (catalog) (1 of 3), orders (1 of 3)")
	launch(t, "verify", "--dsn", dsn).wantExit(verify.ExitUnverified, `stream "orders" has 1 of its 3 copies`)
	// The lost nodes come back with their old data. They are a majority of the cluster as they know it.
	for i, n := range list[1:] {
		running[i+1] = n.launch(t)
	}
	for i, n := range list[1:] {
		running[i+1].wantExit(exitRefused, "was dropped")
		if err := os.RemoveAll(n.data); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range list[1:] {
		n.wantServing(n.launch(t, "--join", list[0].peer))
	}
	conn := list[2].dial(t)
	for members := 0; members < 3; {
		if err := conn.QueryRow(t.Context(), "SELECT coalesce(sum(cardinality(members)), 0) FROM walle.streams").Scan(&members); err != nil {
			t.Fatal(err)
		}
	}
	var entries int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM orders").Scan(&entries); err != nil || entries != 100 {
		t.Fatalf("%d entries: %v", entries, err)
	}
}

// The recovered catalog has missed that a node joined, got the only copy of a stream, and that the stream's retention was
// lifted. All entries must be kept.
func TestRecoverKeepsLateNode_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 4)
	running := make([]*process, 4)
	for i, n := range list[:3] {
		running[i] = n.launch(t, "--cluster", clusterFlag(list[:3]))
	}
	for i, n := range list[:3] {
		n.wantServing(running[i])
	}
	run := func(conn *pgx.Conn, statements ...string) {
		t.Helper()
		for _, s := range statements {
			if _, err := conn.Exec(t.Context(), s); err != nil {
				t.Fatalf("%s: %v", s, err)
			}
		}
	}
	count := func(conn *pgx.Conn, query string, want int) {
		t.Helper()
		for got := -1; got != want; {
			if err := conn.QueryRow(t.Context(), query).Scan(&got); err != nil && client.Code(err) != cannotConnectNow {
				t.Fatalf("%s: %v", query, err)
			}
		}
	}
	first := list[0].dial(t)
	count(first, "SELECT count(*) FROM walle.nodes WHERE cluster_version >= 6", 3)
	run(first, "CREATE STREAM orders WITH (members = '{n2}', retention = '1d')")
	running[0].terminate()
	running[3] = list[3].launch(t, "--join", list[1].peer)
	list[3].wantServing(running[3])
	late := list[3].dial(t)
	run(late, "ALTER STREAM orders RESET (retention)", "ALTER STREAM orders SET (members = '{n4}')")
	count(late, "SELECT count(*) FROM walle.changes WHERE stream = 'orders'", 0)
	run(late, "CLAIM STREAM orders", "INSERT INTO orders (data) VALUES ('a'), ('b')", "RELEASE STREAM orders")
	var id string
	if err := late.QueryRow(t.Context(), "SELECT node_id FROM walle.nodes WHERE name = 'n4'").Scan(&id); err != nil {
		t.Fatal(err)
	}
	running[1].kill()
	running[2].kill()
	running[3].terminate()

	keep := "n4=" + id + "@" + list[3].peer
	launch(t, "recover", "--data", list[3].data).wantExit(exitOK, "--keep "+keep)
	recovers := func(more ...string) *process {
		return launch(t, append([]string{"recover", "--data", list[0].data, "--lost", "n2,n3"}, more...)...)
	}
	recovers("--keep", "n4").wantExit(exitRefused, "NAME=IDENTITY@HOST:PORT")
	recovers("--keep", "n4="+id+".1048577@"+list[3].peer, "--yes").wantExit(exitRefused, "has followed a recovery")
	recovers("--keep", "n4=0123456789abcdef@"+list[3].peer, "--keep", keep, "--yes").wantExit(exitRefused, "two nodes n4")
	recovers("--keep", keep, "--yes").wantExit(exitOK, "is kept: n1, n4.", `ALTER STREAM "orders" SET (retention = '1d');`)
	list[0].wantServing(list[0].launch(t))
	running[3] = list[3].launch(t)
	list[3].wantServing(running[3])
	first = list[0].dial(t)
	count(first, "SELECT count(*) FROM orders", 2)
	count(first, "SELECT count(*) FROM walle.streams WHERE retention_ms IS NULL", 1)
	running[3].terminate()
	launch(t, "recover", "--data", list[3].data).wantExit(exitOK, "--keep n4="+id+".1048577@")
}
