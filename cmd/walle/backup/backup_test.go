package backup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/archive/place"
)

func filesOf(t *testing.T, dir, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A run must record the catalog of its beginning, whatever is renamed, dropped or trimmed meanwhile.
func TestChangesDuringRun(t *testing.T) {
	source, dir := startNode(t), t.TempDir()
	source.fill("known", 10)
	source.exec("TRIM STREAM known TO 3")
	source.backup(dir)
	for i, name := range []string{"known", "first", "jobs", "jobs_next", "short", "pg_stats", "gone"} {
		source.fill(name, i+1)
	}
	source.exec("ALTER STREAM known RENAME TO last")
	r := source.newRun(during(dir, "put", streamsPrefix, func() {
		source.exec("DROP STREAM last", "DROP STREAM gone", "CREATE STREAM gone", "TRIM STREAM short TO 4",
			"ALTER STREAM jobs RENAME TO archive", "ALTER STREAM jobs_next RENAME TO jobs")
	}))
	r.prune = true
	must(t, r.backup(t.Context()))
	target := startNode(t)
	target.restore(dir)
	target.wantStreams("first 1-2, jobs 1-3, jobs_next 1-4, last 3-11, pg_stats 1-6, short 4-5")
}

// A restore must be able to undo a TRIM that came while a run was busy with another stream.
func TestTrimDuringRun(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	for _, name := range []string{"busy", "emptied", "twice"} {
		n.fill(name, 10)
	}
	n.backup(dir)
	n.fill("busy", 1)
	n.fill("twice", 10)
	n.exec("TRIM STREAM twice TO 4")
	var then string
	must(t, n.newRun(during(dir, "put", streamsPrefix, func() {
		then = now()
		n.exec("TRIM STREAM emptied TO 11", "TRIM STREAM twice TO 9")
	})).backup(t.Context()))
	n.backup(dir)
	wantIntact(t, dir)
	target := startNode(t)
	target.restore(dir, "--until", then)
	target.wantStreams("busy 1-11, emptied 1-10, twice 4-20")
}

// A run must write again what was lost or cut off. Otherwise only a restore would notice.
func TestLostFiles(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	var times []string
	for range 5 {
		n.fill("s", 10)
		times = append(times, now())
		n.backup(dir)
	}
	files := filesOf(t, dir, "streams/*/*")
	must(t, errors.Join(os.Remove(files[0]), os.Truncate(files[1], 40), os.Truncate(files[3], 0)))
	if damage := verify(t, dir); len(damage) != 3 || damage[0].First != 1 || damage[0].Last != 10 {
		t.Fatalf("%+v", damage)
	}
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "s", "--as", "bad"), "is damaged at entry 31")
	wantSays(t, n.backup(dir), "read again", "30 entries were new")
	wantIntact(t, dir)
	n.restore(dir, "--stream", "s", "--as", "all")
	n.restore(dir, "--stream", "s", "--as", "early", "--until", times[0]) // its last entry is within a file now
	n.wantStreams("all 1-50, early 1-10, s 1-50")
}

// A stream that cannot be written or read must not keep the others from a backup or a restore.
func TestOneBadStream(t *testing.T) {
	source, target, dir := startNode(t), startNode(t), t.TempDir()
	source.fill("old", 1)
	source.backup(dir)
	for _, name := range []string{"old", "new", "damaged", "good"} {
		source.fill(name, 2)
	}
	failures := 2
	err := source.newRun(watched{place.Directory(dir), func(operation, _ string) error {
		if operation == "put" && failures > 0 {
			failures--
			return fs.ErrPermission
		}
		return nil
	}}).backup(t.Context())
	if err == nil {
		t.Fatal("the backup succeeds")
	}
	wantSays(t, err.Error(), "2 streams", `"old"`, `"new"`)
	id := source.query("SELECT stream_id FROM walle.streams WHERE name = 'damaged'")
	must(t, os.Truncate(filesOf(t, dir, "streams/"+id+"-*/*")[0], 20))
	wantSays(t, target.fails(RestoreCommand(), dir), "cannot restore 3 streams", errUnread.Error(), "beyond entry 1")
	target.wantStreams("good 1-2")
	target.restore(dir, "--stream", "old")
	target.wantStreams("good 1-2, old 1-1")
}

// A killed first backup must be continued, also if the stream was trimmed into its files since.
func TestKilledFirstBackup(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 100)
	n.exec("TRIM STREAM s TO 11")
	err := n.newRun(watched{place.Directory(dir), func(operation, name string) error {
		if operation == "put" && !strings.HasPrefix(name, streamsPrefix) {
			return errKilled
		}
		return nil
	}}).backup(t.Context())
	if !errors.Is(err, errKilled) {
		t.Fatal(err)
	}
	wantSays(t, n.fails(RestoreCommand(), dir), "there is no complete backup")
	n.fill("s", 1)
	n.exec("TRIM STREAM s TO 21")
	wantSays(t, n.backup(dir), "; 1 entry was new")
	n.restore(dir, "--stream", "s", "--as", "t")
	n.wantStreams("s 21-101, t 21-101")
}

// If a stream has issued entry ids again, the backup must go on, and keep both versions apart.
func TestIdsIssuedAgain(t *testing.T) {
	data, copied, dir := t.TempDir(), t.TempDir(), t.TempDir()
	n := startNodeIn(t, data)
	n.fill("s", 10)
	n.backup(dir)
	n.fill("s", 5)
	n.exec("CREATE CONSUMER c ON s")
	n.stop()
	must(t, os.CopyFS(copied, os.DirFS(data)))

	n = startNodeIn(t, data)
	n.fill("s", 10)
	const entries = "SELECT string_agg(data, '') FROM "
	lost := n.query(entries + "s")
	n.exec("ALTER CONSUMER c RESTART FROM END")
	n.backup(dir)
	beforeLoss := now()
	n.stop()

	n = startNodeIn(t, copied) // it has lost the entries after 15
	justAfterLoss := now()
	n.fill("s", 10)
	other, afterLoss := n.query(entries+"s"), now()
	n.fill("s", 1)
	n.exec("ALTER CONSUMER c RESTART FROM END")
	wantSays(t, n.backup(dir, n.refusedRollback(dir, "entry 25")), "no longer has entry 25", "16 entries were new")
	wantIntact(t, dir)
	n.restore(dir, "--stream", "s", "--as", "before", "--until", beforeLoss)
	n.restore(dir, "--stream", "s", "--as", "after", "--until", afterLoss)
	n.restore(dir, "--stream", "s", "--as", "newest")
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "doubtful", "--until", justAfterLoss), "a recovery has dropped")
	n.want(entries+"before", lost)
	n.want(entries+"after", other)
	n.want(entries+"newest", n.query(entries+"s"))

	n.exec("DROP STREAM s CASCADE")
	n.restore(dir, "--stream", "s", "--until", afterLoss)
	n.want("SELECT entry_id FROM walle.consumers", "15") // it was at 25 of the lost entries
}

// Without a lock, a prune must not break a backup that reports success.
func TestRunsAtTheSameTime(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.backup(dir)

	// A whole run with a prune overtakes another one, and removes a file that it counts on.
	n.fill("s", 10)
	err := n.newRun(during(dir, "put", recordsPrefix, func() {
		n.exec("TRIM STREAM s TO 15")
		n.backup(dir, "--prune", "--keep=0")
	})).backup(t.Context())
	if err == nil || !strings.Contains(err.Error(), "at the same time") {
		t.Fatalf("the overtaken run: %v", err)
	}

	// A whole run begins and ends while a prune is under way, which has seen its files.
	n.fill("new", 3)
	n.backup(dir)
	n.exec("DROP STREAM s")
	r := n.newRun(during(dir, "remove", recordsPrefix, func() {
		n.fill("new", 3)
		n.fill("newer", 3)
		n.backup(dir)
	}))
	r.prune = true
	must(t, r.backup(t.Context()))
	wantIntact(t, dir)
	target := startNode(t)
	target.restore(dir)
	target.wantStreams("new 1-6, newer 1-3")
}

// A prune that may not remove a record, as in a locked store, must leave the files of that record too.
func TestPruneRefused(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.backup(dir)
	n.exec("DROP STREAM s")
	r := n.newRun(watched{place.Directory(dir), func(operation, name string) error {
		if operation == "remove" && strings.HasPrefix(name, recordsPrefix) {
			return fs.ErrPermission
		}
		return nil
	}})
	r.prune = true
	if err := r.backup(t.Context()); err == nil || !strings.Contains(err.Error(), "the backup is written") {
		t.Fatal(err)
	}
	n.restore(dir, "--stream", "s")
	n.wantStreams("s 1-10")
}

// A prune must free space on a disk that has no room even for a record, and then finish the backup.
func TestDiskFull(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("dropped", 10)
	n.fill("trimmed", 10)
	n.backup(dir)
	n.fill("trimmed", 10)
	n.fill("new", 10)
	n.exec("DROP STREAM dropped", "TRIM STREAM trimmed TO 11")
	full := true
	disk := watched{place.Directory(dir), func(operation, name string) error {
		if full = full && operation != "remove"; full && operation == "put" {
			return &fs.PathError{Op: "write", Path: name, Err: syscall.ENOSPC}
		}
		return nil
	}}
	if err := n.newRun(disk).backup(t.Context()); !isDiskFull(err) || !full {
		t.Fatalf("without --prune: %v", err)
	}
	r := n.newRun(disk)
	r.prune = true
	must(t, r.backup(t.Context()))
	if files := filesOf(t, dir, "streams/*/*"); len(files) != 2 {
		t.Errorf("there are %q", files)
	}
	target := startNode(t)
	target.restore(dir)
	target.wantStreams("new 1-10, trimmed 11-20")
}

// A damaged record must not stop later runs, and no prune may guess what it needs.
func TestDamagedRecord(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	for range 2 {
		n.fill("s", 10)
		n.backup(dir)
	}
	must(t, os.Truncate(filesOf(t, dir, "records/*")[1], 30))
	wantSays(t, n.fails(RestoreCommand(), dir), "is damaged", "The backup before it is restored with --until")
	if damage := verify(t, dir); len(damage) != 1 || damage[0].Stream != "" {
		t.Fatalf("%+v", damage)
	}
	unclaimed := newFile(streamKey{id: 1}, position{}, position{ID: 1}, 1) // no other record needs it
	must(t, place.Directory(dir).Put(t.Context(), unclaimed.name, []byte{0}))
	wantSays(t, n.fails(Command("test"), dir, "--prune", "--keep", "1d"), "cannot tell which files are needed")
	n.restore(dir, "--stream", "s", "--as", "t")
	n.wantStreams("s 1-20, t 1-20")
}

// A mistake on the command line must change nothing.
func TestBadBackupCommands(t *testing.T) {
	n := &node{t: t, dsn: "127.0.0.1:1"}
	t.Chdir(t.TempDir())
	for says, args := range map[string][]string{
		`no subcommand "list"`:   {"list"},
		`no subcommand "verify"`: {"verify", "place"},
		"needs one argument":     {""},
		"--keep needs --prune":   {"place", "--keep", "30d"},
		`"6m"`:                   {"place", "--prune", "--keep", "6m"},
		`"30"`:                   {"place", "--prune", "--keep", "30"},
		`"-1d"`:                  {"place", "--prune", "--keep=-1d"},
	} {
		wantSays(t, n.fails(Command("test"), args...), says)
	}
	if files := filesOf(t, ".", "*"); !slices.Equal(files, nil) {
		t.Errorf("there are %q", files)
	}
}
