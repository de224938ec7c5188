package sqltests_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/slt"
)

// storedClusters lists the releases whose data is also stored for several nodes. Their cluster versions are 1, 5, 7, 10
// and 11. The folder clusters of storedDir has these files for a release R:
//
//	R.write.slt  stores what only R's program can store, if there is any such thing
//	R.check.slt  finds that again
//	R.zip        the data directories and the archive after a crash, and entriesFile
//
// A zip file is made once, by TestStoreCluster, and never changes.
var storedClusters = []string{"0.1", "0.2", "0.4", "0.7", "0.8"}

// entriesFile has the rows of every stream, as the release's own program returned them just before the crash.
const entriesFile = "entries.json"

var storeCluster = flag.String("store-cluster", "", "write the cluster's zip file of this `release`, with its program as -bin")

// movesStreams reports whether a release can add nodes and change the members of a stream.
func movesStreams(release string) bool { return release != "0.1" }

// clusterScripts lists the pairs of scripts for a release's cluster: those of all releases up to it, and then its own.
func clusterScripts(release string) []string {
	scripts := slices.Clone(storedReleases[:slices.Index(storedReleases, release)+1])
	if _, err := os.Stat(filepath.Join(storedDir, "clusters", release+".write.slt")); err == nil {
		scripts = append(scripts, "clusters/"+release)
	}
	return scripts
}

// TestStoredCluster fails if this program loses or changes an entry of a release's crashed cluster, or cannot finish its
// move. The node that crashed first, and lacks entries, is also the last to come back.
func TestStoredCluster(t *testing.T) {
	t.Parallel()
	for _, release := range storedClusters {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			c := newStoredCluster(t, release, "127.0.0.1")
			n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
			unzipStored(t, "clusters/"+release, c.dir)
			var entries map[string][]string
			text, err := os.ReadFile(filepath.Join(c.dir, entriesFile))
			noError(t, err)
			noError(t, json.Unmarshal(text, &entries))

			others := slices.Concat(c.nodes[:2], c.nodes[3:])
			startTogether(others...)
			for _, n := range others {
				n.wantEntries(entries)
			}
			n3.start()
			for _, n := range c.nodes {
				n.awaitRows("SELECT min(cluster_version) >= 13 FROM walle.nodes", "t")
			}
			n1.awaitRows("SELECT stream FROM walle.changes")
			members := c.nodes
			if movesStreams(release) {
				n1.awaitRows("SELECT members FROM walle.streams WHERE name = 'moving'", "{n1,n2,n4}")
				members = others
			}
			for _, n := range members {
				n.awaitRows("SET read_consistency = 'local'; "+selectEntries("moving"), entries["moving"]...)
			}

			c.Kill() // the migrated files have to open too
			startTogether(c.nodes...)
			n3.wantEntries(entries)
			n1.runCommand("verify")
			if release == "0.8" {
				n1.wantVeteran()
			}
			for _, script := range clusterScripts(release) {
				n2.runScript(script + ".check")
			}
			n3.awaitRows("CLAIM STREAM moving; INSERT INTO moving (data) VALUES ('next') RETURNING entry_id",
				fmt.Sprint(len(entries["moving"])+1))
			if release == "0.7" {
				trimmed, err := n1.rows(t.Context(), "SELECT stream_id FROM walle.streams WHERE name = 'trimmed'")
				noError(t, err)
				n1.await("the object with the entries 1 to 20 is replaced", func(context.Context) error {
					return firstDifference(archivedSpans(c.dir, trimmed[0]), []string{"15-20"})
				})
				n3.compareRows("SELECT n FROM trimmed", []string{"15", "16", "17", "18", "19", "20"})
			}
		})
	}
}

// wantVeteran checks that a role whose settings no longer exist logs in, also after a backup and a restore.
func (n storedNode) wantVeteran() {
	restored := newStoredNode(n.t)
	restored.start()
	backup := filepath.Join(restored.dir, "backup")
	n.runCommand("backup", backup)
	restored.runCommand("restore", backup)
	for _, n := range []storedNode{n, restored} {
		conn := connect(n.t, strings.Replace(n.dsn(), "walle@", "veteran@", 1))
		waitFor(n.t, conn, "{enforce_isolation=off,tail_accepts_null=on}", "SELECT rolconfig::text FROM pg_roles WHERE rolname = current_user")
	}
}

// TestStoreCluster makes the zip file of a release's cluster. The founders n1 to n3 run the write scripts, and n4 joins.
// Then n3 crashes, and misses some entries of the stream "moving". The others crash while n4 copies that stream to
// replace n3, and while its writer has a lease.
func TestStoreCluster(t *testing.T) {
	release := *storeCluster
	if release == "" {
		t.Skip("runs with -store-cluster")
	}
	if !slices.Contains(storedClusters, release) {
		t.Fatalf("add %s to storedClusters", release)
	}
	// The directories keep these addresses, and later programs dial them. No other test listens on this host.
	c := newStoredCluster(t, release, "127.77.0.1")
	n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
	if movesStreams(release) {
		for _, n := range c.nodes {
			n.Flags = append(n.Flags, "--repair-rate=0.1")
		}
	}
	noError(t, os.Mkdir(filepath.Join(c.dir, "archive"), 0o755))
	startTogether(n1, n2, n3)
	for _, script := range clusterScripts(release) {
		n1.runScript(script + ".write")
	}

	writer, err := pgconn.Connect(t.Context(), n1.dsn())
	noError(t, err)
	defer writer.Close(t.Context())
	write := func(sql string) { noError(t, writer.Exec(t.Context(), sql).Close()) }
	write("CREATE STREAM moving")
	write("CLAIM STREAM moving")
	for i := range 100 { // enough bytes for a long move, and few in the zip file
		write(fmt.Sprintf("INSERT INTO moving (data) VALUES ('%s')", strings.Repeat(fmt.Sprintf("early %03d ", i), 4000)))
	}
	if movesStreams(release) {
		c.nodes[3].start()
		n2.awaitRows("SELECT count(*) FROM walle.nodes WHERE alive AND version <> ''", "4")
		n2.awaitRows("ALTER STREAM moving SET (members = '{n1,n2,n4}')")
	}
	n3.Kill()
	for i := range 20 {
		write(fmt.Sprintf("INSERT INTO moving (data) VALUES ('late %d')", i))
	}

	entries := n1.entries()
	if movesStreams(release) {
		n1.awaitRows("SELECT state, missing BETWEEN 20 AND 99 FROM walle.changes WHERE stream = 'moving'", "copying|t")
	}
	c.Kill()
	c.forgetMachine(t)

	text, err := json.MarshalIndent(entries, "", " ")
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(c.dir, entriesFile), text, 0o644))
	if !t.Failed() {
		zipStored(t, "clusters/"+release, c.dir)
	}
}

// A storedCluster has the founders n1 to n3, and n4 if the release lets nodes join. All run in dir.
type storedCluster struct {
	*launch.Cluster
	nodes []storedNode
	dir   string
}

func newStoredCluster(t *testing.T, release, peerHost string) storedCluster {
	c := storedCluster{Cluster: &launch.Cluster{Program: walleBinary(t), Dir: t.TempDir()}, dir: t.TempDir()}
	count := 3
	if movesStreams(release) {
		count++
	}
	nodes, err := c.Add(count)
	noError(t, err)
	for _, n := range nodes {
		n.Data, n.Peer = n.Name, strings.Replace(n.Peer, "127.0.0.1", peerHost, 1)
		c.nodes = append(c.nodes, storedNode{n, t, c.dir})
	}
	for _, n := range nodes[:3] {
		n.Flags = append(launch.FoundFlags(nodes[:3]), "--min-free=1MiB")
	}
	for _, n := range nodes[3:] {
		n.Flags = append(launch.JoinFlags(nodes[:1]), "--min-free=1MiB")
	}
	t.Cleanup(func() {
		noError(t, c.Close())
		if t.Failed() {
			for _, n := range nodes {
				t.Logf("%s:\n%s", n.Name, launch.Tail(n.Log))
			}
		}
	})
	return c
}

// archivedSpans lists the first and last entries of a stream's objects in the archive, such as "1-3".
func archivedSpans(dir, streamID string) (spans []string) {
	files, _ := filepath.Glob(filepath.Join(dir, "archive/*/entries", streamID, "*")) // the pattern is well-formed
	for _, file := range files {
		parts := strings.Split(strings.TrimLeft(filepath.Base(file), "0"), "-")
		if len(parts) > 2 {
			spans = append(spans, parts[0]+"-"+parts[1])
		}
	}
	return spans
}

// forgetMachine takes this machine's paths and ids out of the nodes' registrations in the archive. They are only
// compared with those of the running nodes, and differ from them anyway.
func (c storedCluster) forgetMachine(t *testing.T) {
	sites, err := filepath.Glob(filepath.Join(c.dir, "archive/*/sites/*"))
	noError(t, err)
	for _, site := range sites {
		text, err := os.ReadFile(site)
		noError(t, err)
		text = bytes.ReplaceAll(text, []byte(c.dir), []byte("."))
		text = regexp.MustCompile(`boot .*\]`).ReplaceAll(text, []byte("boot 0, device 0:0, file system [0 0]"))
		noError(t, os.WriteFile(site, text, 0o644))
	}
}

// startTogether returns when all the nodes accept sessions, for which they may need each other.
func startTogether(nodes ...storedNode) {
	for _, n := range nodes {
		n.launch()
	}
	for _, n := range nodes {
		n.awaitSessions()
	}
}

func selectEntries(stream string) string {
	return "SELECT entry_id, term, appended_at, * FROM " + stream + " ORDER BY 1"
}

// entries returns the rows of every stream.
func (n storedNode) entries() map[string][]string {
	entries := map[string][]string{}
	n.await("all entries", func(ctx context.Context) error {
		streams, err := n.rows(ctx, "SELECT name FROM walle.streams")
		for _, stream := range streams {
			if entries[stream], err = n.rows(ctx, "SET read_consistency = 'linearizable'; "+selectEntries(stream)); err != nil {
				break
			}
		}
		return err
	})
	return entries
}

// wantEntries fails unless the cluster has exactly these streams and rows.
func (n storedNode) wantEntries(entries map[string][]string) {
	n.t.Helper()
	n.awaitRows("SELECT name FROM walle.streams ORDER BY 1", slices.Sorted(maps.Keys(entries))...)
	for stream, want := range entries {
		n.compareRows("SET read_consistency = 'linearizable'; "+selectEntries(stream), want)
	}
}

// compareRows repeats a query while it fails, and wants the first result to be right.
func (n storedNode) compareRows(sql string, want []string) {
	n.t.Helper()
	var got []string
	n.await(sql, func(ctx context.Context) (err error) {
		got, err = n.rows(ctx, sql)
		return err
	})
	if err := firstDifference(got, want); err != nil {
		n.t.Errorf("%s: %s: %v", n.Name, sql, err)
	}
}

// awaitRows repeats statements until the last one returns these rows.
func (n storedNode) awaitRows(sql string, want ...string) {
	n.t.Helper()
	n.await(sql, func(ctx context.Context) error {
		got, err := n.rows(ctx, sql)
		return cmp.Or(err, firstDifference(got, want))
	})
}

func (n storedNode) await(what string, try func(context.Context) error) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), 2*time.Minute)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return
		}
		if !n.Running() || !backoff.Sleep(ctx, 100*time.Millisecond) {
			n.t.Fatalf("%s: %s: %v", n.Name, what, err)
		}
	}
}

// rows runs statements in a new session. It returns the rows of the last one, with | between their values.
func (n storedNode) rows(ctx context.Context, sql string) (rows []string, _ error) {
	s, err := n.connect(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer s.Close(ctx)
	var result slt.Result
	for statement := range strings.SplitSeq(sql, "; ") {
		if result, err = s.Exec(ctx, statement, nil); err != nil {
			return nil, err
		}
		if result.Failed {
			return nil, errors.New(result.Error)
		}
	}
	for _, row := range result.Rows {
		values := slices.Repeat([]string{"NULL"}, len(row))
		for i, v := range row {
			if v != nil {
				values[i] = *v
			}
		}
		rows = append(rows, strings.Join(values, "|"))
	}
	return rows, nil
}

func firstDifference(got, want []string) error {
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("row %d is %.200q, want %.200q", i+1, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("%d rows, want %d", len(got), len(want))
	}
	return nil
}
