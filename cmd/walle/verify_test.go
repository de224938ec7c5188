package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/verify"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// noise is the data of entry id of a stream. It cannot be compressed.
func noise(stream string, id int) []byte {
	var b []byte
	for i := range 32 {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d/%d", stream, id, i))
		b = append(b, sum[:]...)
	}
	return b
}

// dial connects to a node.
func (n nodeArgs) dial(t *testing.T) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), n.dsn())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func (n nodeArgs) dsn() string { return "postgres://app@" + n.sql + "/walle" }

// fill creates a stream with entries of noise.
func fill(t *testing.T, conn *pgx.Conn, stream string, entries int) {
	t.Helper()
	for _, text := range []string{"CREATE STREAM " + stream, "CLAIM STREAM " + stream} {
		if _, err := conn.Exec(t.Context(), text, pgx.QueryExecModeSimpleProtocol); err != nil {
			t.Fatal(text, err)
		}
	}
	batch := &pgx.Batch{}
	for id := 1; id <= entries; id++ {
		batch.Queue("INSERT INTO "+stream+" (data) VALUES ($1)", noise(stream, id))
	}
	if err := conn.SendBatch(t.Context(), batch).Close(); err != nil {
		t.Fatal(err)
	}
}

// settle flushes the log of a data directory, on which no node runs, into tables.
func settle(t *testing.T, dir string) {
	t.Helper()
	withStore(t, dir, func(*store.Store) {})
}

func withStore(t *testing.T, dir string, use func(*store.Store)) {
	t.Helper()
	s, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	use(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// Damage on one of three disks must be found, with its entry, both offline and in the
// running cluster. The cluster must repair it, and report that.
func TestVerify_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 3)
	var running []*process
	for _, n := range list {
		running = append(running, n.launch(t, "--cluster", clusterFlag(list)))
	}
	for i, n := range list {
		n.wantServing(running[i])
	}
	conn := list[0].dial(t)
	running[0].until("knew all nodes", func() bool {
		var known int
		if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM walle.nodes WHERE sql_addr <> ''").Scan(&known); err != nil {
			t.Fatal(err)
		}
		return known == len(list)
	})
	fill(t, conn, "orders", 300)
	fill(t, conn, "bills", 300)
	cluster := []string{"verify", "--dsn", list[0].dsn()}
	launch(t, cluster...).wantExit(exitOK, "verified 2 streams, 600 entries")
	n2 := list[1]
	launch(t, "verify", n2.data).wantExit(verify.ExitUnverified, "in use", "--dsn")
	running[1].terminate()
	launch(t, cluster...).wantExit(verify.ExitUnverified, "node n2 cannot be reached")

	// Flip a bit of a table.
	settle(t, n2.data)
	launch(t, "verify", n2.data).wantExit(exitOK, "verified 3 streams")
	if err := storetest.Damage(vfs.Default, n2.data, noise("orders", 122)[:32]); err != nil {
		t.Fatal(err)
	}
	p := launch(t, "verify", n2.data)
	p.wantExit(verify.ExitDamaged, `stream "orders" (`, "), entries 1", "checksum mismatch", "it fetches these entries from n1, n3")
	if strings.Contains(p.out.String(), "bills") {
		t.Fatalf("other streams are damaged:\n%s", p.out)
	}
	running[1] = n2.launch(t, "--scrub-rate", "0")
	n2.wantServing(running[1])
	launch(t, cluster...).wantExit(verify.ExitDamaged, `stream "orders"`, "on node n2, entries 1") // the first read has replaced the table
	running[1].until("mended what was found", func() bool {
		p := launch(t, cluster...)
		<-p.done
		return p.cmd.ProcessState.ExitCode() == exitOK
	})
	running[1].terminate()
	launch(t, "verify", n2.data).wantExit(exitOK, "verified 3 streams")

	// Change data of an entry in a way that the database cannot notice.
	var orders, bills replication.StreamID
	if err := conn.QueryRow(t.Context(), "SELECT max(stream_id) FILTER (WHERE name = 'orders'), max(stream_id) FILTER (WHERE name = 'bills') FROM walle.streams").
		Scan(&orders, &bills); err != nil {
		t.Fatal(err)
	}
	spoil(t, n2.data, bills, 10)
	launch(t, "verify", "--stream", "orders", n2.data).wantExit(exitOK, "verified 1 stream, 300 entries")
	launch(t, "verify", "--json", "--stream", fmt.Sprint(bills), n2.data).wantExit(verify.ExitDamaged, `"stream":"bills"`, `"entry_id":10`, `"damaged":1`)
	running[1] = n2.launch(t)
	n2.wantServing(running[1])
	var damaged, repaired, others int64
	running[1].until("mended what its scrub found", func() bool {
		err := conn.QueryRow(t.Context(), `SELECT coalesce(max(damaged) FILTER (WHERE stream = 'bills' AND node = 'n2'), 0),
			coalesce(max(repaired) FILTER (WHERE stream = 'bills' AND node = 'n2'), 0),
			coalesce(max(damaged) FILTER (WHERE stream <> 'bills' OR node <> 'n2'), 0) FROM walle.replicas`).Scan(&damaged, &repaired, &others)
		if err != nil {
			t.Fatal(err)
		}
		return repaired > 0
	})
	if damaged != 1 || repaired != 1 || others != 0 {
		t.Fatalf("%d entries were damaged, %d are mended, %d elsewhere", damaged, repaired, others)
	}
	launch(t, cluster...).wantExit(exitOK, "verified 2 streams, 600 entries")

	// One node must not be verified in place of another.
	running[1].terminate()
	running[1] = n2.launch(t, "--advertise-sql", list[0].sql)
	running[1].until("announced its address", func() bool {
		var same int
		err := conn.QueryRow(t.Context(), "SELECT count(*) FROM walle.nodes WHERE sql_addr = $1", list[0].sql).Scan(&same)
		if err != nil {
			t.Fatal(err)
		}
		return same == 2
	})
	launch(t, cluster...).wantExit(verify.ExitUnverified, `node n2 cannot be reached: another node, "n1", answers`)

	// The hosts of --dsn lead to a node whose own address does not.
	both := list[0].sql + "," + n2.sql
	var last *process
	running[1].until("brought its address to all copies of the catalog", func() bool {
		last = launch(t, "verify", "--dsn", both)
		<-last.done
		return !strings.Contains(last.out.String(), `stream "(catalog)": node n3`)
	})
	last.wantExit(exitOK, "verified 2 streams, 600 entries")
}

// A node whose streams are empty must still be checked, and so must the logs of its consumers.
func TestVerifyWithoutEntries_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	running := n.launch(t, n.alone()...)
	n.wantServing(running)
	conn := n.dial(t)
	fill(t, conn, "s", 3)
	for _, text := range []string{"CREATE CONSUMER c ON s", "CLAIM CONSUMER c", "ACK CONSUMER c TO 1",
		"ACK CONSUMER c TO 2", "ACK CONSUMER c TO 3", "TRIM STREAM s TO 4"} {
		if _, err := conn.Exec(t.Context(), text, pgx.QueryExecModeSimpleProtocol); err != nil {
			t.Fatal(text, err)
		}
	}
	running.terminate()
	var log replication.StreamID
	withStore(t, n.data, func(s *store.Store) {
		ids, err := s.Streams()
		if err != nil {
			t.Fatal(err)
		}
		log = slices.Max(ids)
	})
	spoil(t, n.data, log, 1)
	running = n.launch(t, "--scrub-rate", "0")
	n.wantServing(running)
	launch(t, "verify", "--dsn", n.dsn()).wantExit(verify.ExitDamaged, `stream "consumer c"`, "entry 1")

	markers, _ := filepath.Glob(filepath.Join(n.data, "db", "marker.manifest.*"))
	if len(markers) != 1 || os.Remove(markers[0]) != nil {
		t.Fatalf("cannot remove the marker among %q", markers)
	}
	running.until("found that it cannot start again", func() bool { // it remembers its last check for a moment
		p := launch(t, "verify", "--dsn", n.dsn(), "--stream", "s")
		<-p.done
		return p.cmd.ProcessState.ExitCode() == verify.ExitDamaged && strings.Contains(p.out.String(), "the data directory on node")
	})
}

// A wrong command line must have another exit code than damage.
func TestVerifyRefused(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ args, says string }{
		{"", "Give one data directory"},
		{"a b", "Give one data directory"},
		{"a --dsn postgres://b", "Give one data directory"},
		{"--nonsense", "unknown flag"},
		{filepath.Join(t.TempDir(), "nothing"), "is no data directory"},
		{t.TempDir(), "is no data directory"},
		{"--dsn postgres://app@127.0.0.1:1/walle", "failed to connect"},
	} {
		launch(t, append([]string{"verify"}, strings.Fields(test.args)...)...).wantExit(verify.ExitUnverified, "walle: ", test.says)
	}
}

// spoil changes an entry in a data directory, in a way that the database cannot notice.
func spoil(t *testing.T, dir string, stream replication.StreamID, id replication.EntryID) {
	t.Helper()
	withStore(t, dir, func(s *store.Store) { storetest.Spoil(t, s, stream, id) })
}
