package sqltests_test

import (
	"archive/zip"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/slt"
)

// storedDir has three files for each release R:
//
//	R.write.slt  stores what was new in R
//	R.check.slt  finds that again, and continues it
//	R.zip        the data directory, the archive and a backup that R's program left after the write scripts up to R's
//
// A zip file is made once, by TestStoreRelease, and never changes.
const storedDir = "testdata/stored"

// storedReleases lists the releases, oldest first. The first has no backups.
var storedReleases = []string{"0.1", "0.2", "0.3", "0.4", "0.5", "0.6", "0.7", "0.8", "0.9", "0.10", "0.11"}

// scriptsUpTo returns the releases whose scripts have made the data of storedReleases[i]. The scripts of 0.10 store what
// later releases refuse to create.
func scriptsUpTo(i int) []string {
	earlier := slices.DeleteFunc(slices.Clone(storedReleases[:i]), func(release string) bool { return release == "0.10" })
	return append(earlier, storedReleases[i])
}

var storeRelease = flag.String("store-release", "", "write the zip file of this `release`, with its program as -bin")

// TestStoredData fails if this program does not find all that a release has stored, or cannot append to it.
func TestStoredData(t *testing.T) {
	t.Parallel()
	for i, release := range storedReleases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			n := newStoredNode(t)
			unzipStored(t, release, n.dir)

			n.start()
			n.runScript("upgraded")
			n.Kill() // the migrated files have to open too
			n.start()
			n.runCommand("verify")
			n.runScript("last.check")
			for _, earlier := range scriptsUpTo(i) {
				n.runScript(earlier + ".check")
			}
			if i > 0 {
				restored := newStoredNode(t)
				restored.start()
				restored.runScript("upgraded")
				restored.runCommand("restore", filepath.Join(n.dir, "backup"))
				restored.runScript("0.1.check")
			}
		})
	}
}

// TestStoreRelease makes the zip file of a release. The node stops cleanly once, and crashes in the end, so that the
// directory has entries both in tables and only in the journal.
func TestStoreRelease(t *testing.T) {
	if *storeRelease == "" {
		t.Skip("runs with -store-release")
	}
	i := slices.Index(storedReleases, *storeRelease)
	if i < 0 {
		t.Fatalf("add %s to storedReleases", *storeRelease)
	}
	n := newStoredNode(t)
	noError(t, os.Mkdir(filepath.Join(n.dir, "archive"), 0o755))
	n.start()
	for _, earlier := range scriptsUpTo(i) {
		n.runScript(earlier + ".write")
	}
	if i > 0 {
		n.runCommand("backup", "backup")
	}
	noError(t, n.End(t.Context(), syscall.SIGTERM))
	n.start()
	n.runScript("last.write")
	n.Kill()
	zipStored(t, *storeRelease, n.dir)
}

func unzipStored(t *testing.T, name, dir string) {
	stored, err := zip.OpenReader(filepath.Join(storedDir, name+".zip"))
	noError(t, err)
	defer stored.Close()
	noError(t, os.CopyFS(dir, stored))
}

func zipStored(t *testing.T, name, dir string) {
	file, err := os.Create(filepath.Join(storedDir, name+".zip"))
	noError(t, err)
	packed := zip.NewWriter(file)
	noError(t, packed.AddFS(os.DirFS(dir)))
	noError(t, packed.Close())
	noError(t, file.Close())
}

// A storedNode is a node whose files can move. It runs in dir, and names them relative to that.
type storedNode struct {
	*launch.Node
	t   *testing.T
	dir string
}

// newStoredNode returns a cluster of one node.
func newStoredNode(t *testing.T) storedNode {
	c := launch.Cluster{Program: walleBinary(t), Dir: t.TempDir()}
	nodes, err := c.Add(1)
	noError(t, err)
	n := storedNode{nodes[0], t, t.TempDir()}
	n.Data, n.Flags = "data", append(launch.FoundFlags(nodes), "--min-free=1MiB")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(launch.Tail(n.Log))
		}
		noError(t, c.Close())
	})
	return n
}

func (n storedNode) dsn() string { return "postgres://walle@" + n.SQL + "/walle?sslmode=disable" }

func (n storedNode) connect(ctx context.Context, _ int) (slt.Session, error) {
	return slt.Open(ctx, n.dsn(), slt.Simple)
}

// start returns when the node accepts sessions.
func (n storedNode) start() {
	n.launch()
	n.awaitSessions()
}

func (n storedNode) launch() {
	cmd := n.Command()
	cmd.Dir = n.dir
	var err error
	n.Process, err = launch.Start(cmd, n.Log)
	noError(n.t, err)
}

func (n storedNode) awaitSessions() {
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	noError(n.t, n.Await(ctx, n.trySession))
}

func (n storedNode) trySession(ctx context.Context) error {
	s, err := n.connect(ctx, 1)
	if err != nil {
		return err
	}
	return s.Close(ctx)
}

func (n storedNode) runScript(name string) {
	target := slt.Target{System: "walle", Protocol: slt.Simple, Nodes: 1, Open: n.connect}
	problems := slt.RunScript(n.t.Context(), target, readScript(n.t, filepath.Join(storedDir, name+".slt"))).Problems
	for _, p := range problems {
		n.t.Error(p)
	}
}

func (n storedNode) runCommand(name string, args ...string) {
	cmd := exec.CommandContext(n.t.Context(), n.Program, append([]string{name, "--dsn", n.dsn()}, args...)...)
	cmd.Dir = n.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		n.t.Errorf("walle %s: %v\n%s", name, err, out)
	}
}
