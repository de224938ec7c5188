//go:build linux

package postgres_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// storedFile has what release 0.4 left with PostgreSQL 15: the data directory of the node n1, with the streams of the
// database "stored", and the directories of its crashed primary "storeda" and of that server's supervisor. It is made
// once, by TestStoreDatabase, and never changes.
const storedFile = "testdata/0.4.tar.zst"

var storeDatabase = flag.Bool("store-database", false, "write "+storedFile+", with the program of release 0.4 as WALLE_PROGRAM")

// The backup and the WAL that release 0.4 has stored must restore every commit, also up to a time. Its crashed primary
// must go on in its own directory, and a new standby must follow.
func TestStoredDatabase_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newStoredDatabase(t)
	a := d.machine("a")
	d.unpack(rig.Command(d.ctx, "/bin/tar", "-xf", "-", a.name, a.name+".walle")) // as the user of the servers
	d.unpack(exec.CommandContext(d.ctx, "/bin/tar", "-xof", "-", "-C", d.cluster.Dir, "n1"))
	d.startNode()

	d.hasBackups(1)
	d.restores("1,2")
	a.start().listed(roster.Primary).shows(values, "1,2,3")
	a.hasAside(0)
	d.restores("1", "--until", a.sql("SELECT at FROM before_two"))
	a.sql("INSERT INTO t VALUES (4)")
	d.standby("b").shows(values, "1,2,3,4")
}

// TestStoreDatabase makes storedFile. The primary crashes with the value 3 only in its own WAL.
func TestStoreDatabase(t *testing.T) {
	if !*storeDatabase {
		t.Skip("runs with -store-database")
	}
	d := newStoredDatabase(t)
	d.startNode()
	a := d.filled("a")
	// The file has each database twice, so they lose all that no test needs.
	d.run("/bin/sh", "-ec", `for database in template1 postgres; do
			printf '%s\n' 'DROP SCHEMA information_schema CASCADE' 'DELETE FROM pg_description' 'DELETE FROM pg_statistic' \
				'DELETE FROM pg_collation WHERE oid >= 10000' 'VACUUM FULL' | postgres --single -F -c exit_on_error=on -D "$0" $database
		done
		pg_resetwal "$0"
		postgres --single -F -D "$0" postgres </dev/null # to record wal_level again`, a.data)
	a.start().is("/primary")
	a.sql(create, "CREATE TABLE before_two AS SELECT clock_timestamp() AS at", "INSERT INTO t VALUES (2)")
	a.crashAhead(3)
	node := d.cluster.Nodes[0]
	d.must(node.End(d.ctx, syscall.SIGTERM))

	for _, name := range []string{"postmaster.opts", "postmaster.pid"} {
		path := filepath.Join(a.data, name)
		text, err := os.ReadFile(path)
		d.must(err)
		for _, dir := range []string{rig.Dir, rig.Bin} {
			text = bytes.ReplaceAll(text, []byte(dir), []byte("."))
		}
		d.must(os.WriteFile(path, text, 0o600))
	}
	d.must(os.Remove(node.Log))
	d.run("/bin/sh", "-c", `rm -f "$0"/.s.PGSQL.*`, a.data+".walle") // sockets
	for _, dir := range []string{a.data, a.data + ".walle"} {
		d.must(os.Rename(dir, filepath.Join(d.cluster.Dir, filepath.Base(dir))))
	}
	d.pack()
}

// pack writes the cluster's directory to storedFile. Unlike zip, zstd finds what its files have in common.
func (d database) pack() {
	file, err := os.Create(storedFile)
	d.must(err)
	compressed, err := zstd.NewWriter(file, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(32<<20))
	d.must(err)
	packed := tar.NewWriter(compressed)
	d.must(errors.Join(packed.AddFS(os.DirFS(d.cluster.Dir)), packed.Close(), compressed.Close(), file.Close()))
}

// unpack runs a command of tar, with the content of storedFile as its input.
func (d database) unpack(cmd *exec.Cmd) {
	file, err := os.Open(storedFile)
	d.must(err)
	defer file.Close()
	packed, err := zstd.NewReader(file)
	d.must(err)
	defer packed.Close()
	cmd.Stdin = packed
	if out, err := cmd.CombinedOutput(); err != nil {
		d.Fatalf("tar: %v\n%s", err, out)
	}
}

// newStoredDatabase returns a database with a cluster of its own, which has no node yet.
func newStoredDatabase(t *testing.T) database {
	d := newDatabase(t)
	dir, err := installed.Server(installed.Reference())
	if err == nil && dir != rig.Bin {
		t.Skip("the stored directory needs PostgreSQL 15")
	}
	installed.Need(t, err)
	d.cluster = &launch.Cluster{Program: rig.Walle, Dir: rig.Path(d.stream + "cluster")}
	d.stream = "stored"
	d.must(os.Mkdir(d.cluster.Dir, 0o755))
	d.Cleanup(func() {
		d.must(d.cluster.Close())
		d.must(exec.Command("/bin/sh", "-c", `rm -rf "$0"*`, rig.Path(d.stream)).Run()) // a repeated test needs the names
	})
	return d
}

func (d database) startNode() {
	d.must(d.cluster.Found(1, func(_ int, n *launch.Node) { n.Flags = append(n.Flags, "--min-free=64MiB") }))
	d.must(awaitNode(d.cluster.Nodes[0]))
}
