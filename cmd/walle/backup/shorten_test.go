package backup

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/replication"
)

// wantFiles compares the entries in the files of a backup's only stream, and returns its folder.
func wantFiles(t *testing.T, dir, want string) (d *folder) {
	t.Helper()
	all, err := listFolders(t.Context(), place.Directory(dir))
	must(t, err)
	var spans []string
	for _, d = range all.byKey {
		for _, f := range d.files {
			spans = append(spans, fmt.Sprintf("%d-%d", f.before.ID+1, f.last.ID))
		}
	}
	if got := strings.Join(spans, " "); got != want {
		t.Fatalf("the files have the entries %s, want %s", got, want)
	}
	wantIntact(t, dir)
	return d
}

// garbling is a directory that alters new files of entries.
type garbling struct{ place.Directory }

func (g garbling) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasPrefix(name, streamsPrefix) {
		data[len(data)/2]++
	}
	return g.Directory.Put(ctx, name, data)
}

// Trimmed entries leave a file once no record needs them, and only for a remainder that is intact.
func TestTrimInsideFile(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.backup(dir)
	n.exec("TRIM STREAM s TO 4")
	n.backup("--prune", "--keep", "1d", dir)
	wantFiles(t, dir, "1-10")

	failsAt := func(p place.Place) {
		r := n.newRun(p)
		r.prune = true
		wantSays(t, fmt.Sprint(r.backup(t.Context())), "keeps its trimmed entries")
	}
	failsAt(garbling{place.Directory(dir)})
	wantFiles(t, dir, "1-10")
	failsAt(watched{place.Directory(dir), func(operation, name string) error {
		if operation == "remove" && strings.HasPrefix(name, streamsPrefix) {
			return errKilled
		}
		return nil
	}})
	wantFiles(t, dir, "4-10 1-10")

	n.backup("--prune", "--keep=0", dir)
	wantFiles(t, dir, "4-10")
	n.restore(dir, "--stream", "s", "--as", "restored")
	n.want("SELECT "+entryColumns+" FROM restored", n.query("SELECT "+entryColumns+" FROM s"))
}

// A damaged file must be replaced even if the cluster has trimmed a part of it.
func TestTrimInsideDamagedFile(t *testing.T) {
	t.Parallel()
	n, dir, ctx := startNode(t), t.TempDir(), t.Context()
	n.fill("s", 10)
	n.backup(dir)
	p, name := garbling{place.Directory(dir)}, wantFiles(t, dir, "1-10").files[0].name
	data, err := p.Get(ctx, name)
	must(t, err)
	must(t, p.Put(ctx, name, data))
	n.exec("TRIM STREAM s TO 4")
	wantSays(t, n.fails(Command("test"), dir), name, "Remove the file") // the first backup needs it
	n.restore(dir, "--stream", "s", "--as", "restored")
	n.want("SELECT "+entryColumns+" FROM restored", n.query("SELECT "+entryColumns+" FROM s"))
	n.exec("DROP STREAM restored")
	n.backup("--prune", "--keep=0", dir)
	wantFiles(t, dir, "4-10")
}

// A restore that has listed a file before its replacement goes on, and fails only if it needs the pruned entries.
func TestReadOfReplacedFile(t *testing.T) {
	t.Parallel()
	n, dir, ctx := startNode(t), t.TempDir(), t.Context()
	n.fill("s", 3)
	n.fill("s", 7)
	n.backup(dir)
	listed := wantFiles(t, dir, "1-10")
	n.exec("TRIM STREAM s TO 4")
	n.backup("--prune", "--keep=0", dir)
	kept := wantFiles(t, dir, "4-10").files[0]
	ignore := func(*replication.Entry) error { return nil }
	must(t, listed.read(ctx, kept.before, kept.last, ignore))
	wantSays(t, fmt.Sprint(listed.read(ctx, position{}, kept.last, ignore)), "--prune")
	_, err := listed.cut(ctx, position{}, kept.last, target{entry: 3})
	wantSays(t, fmt.Sprint(err), "--prune")
}

// Steady retention must not have each prune copy a file, but a file is spared for at most a day.
func TestPruneSparesExpiringFile(t *testing.T) {
	t.Parallel()
	n, dir, ctx := startNode(t), t.TempDir(), t.Context()
	n.fill("s", 10)
	n.backup(dir)
	n.exec("TRIM STREAM s TO 4")
	n.backup(dir)
	n.exec("TRIM STREAM s TO 11")
	r := n.newRun(place.Directory(dir))
	must(t, r.backup(ctx))
	newest, err := r.history.read(ctx, 2)
	must(t, err)
	for _, want := range []string{"1-10", "4-10"} {
		newest.Began = newest.Began.Add(13 * time.Hour)
		must(t, r.removeRecords(ctx, len(r.history.records)-2))
		needed, err := r.needed(ctx, 0, 1, newest)
		must(t, err)
		must(t, r.shortenFiles(ctx, needed))
		wantFiles(t, dir, want)
	}
}
