package store_test

import (
	"archive/zip"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/engine/store/synced"
	"github.com/walle-log/walle/replication/incarnation"
	"github.com/walle-log/walle/tools/longtest"
)

// oldDirectories have Pebble's log. Their releases were killed, so some entries are only there. The last has two logs.
var oldDirectories = []struct{ zip, dir string }{{"0.1", "data"}, {"0.2", "data"}, {"0.3", "data"}, {"clusters/0.2", "n4"}}

// unpackOld returns a disk on which "data" is a durable copy of a directory that a release has stored.
func unpackOld(t *testing.T, name, dir string) *vfs.MemFS {
	stored, err := zip.OpenReader("../../sqltests/testdata/stored/" + name + ".zip")
	check(t, err)
	defer stored.Close()
	mem := vfs.NewCrashableMem()
	check(t, mem.MkdirAll("data/db", 0o700))
	check(t, fs.WalkDir(stored, dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "BALLAST" {
			return err
		}
		content, err := fs.ReadFile(stored, name)
		overwrite(t, mem, path.Join("data", strings.TrimPrefix(name, dir)), content)
		return err
	}))
	for _, dir := range []string{"data/db", "data", "/"} {
		check(t, datadir.Sync(mem, dir))
	}
	return mem
}

// contentOf returns all replicas of a directory, a record of its node, and its mark.
func contentOf(t *testing.T, disk vfs.FS, readOnly bool) (string, incarnation.Mark) {
	t.Helper()
	s := openWith(t, store.Config{FS: disk, ReadOnly: readOnly, MemTableBytes: 256 << 10})
	defer closeStore(t, s)
	founders, _, err := s.Meta("founders")
	check(t, err)
	return string(founders) + mustDump(t, s), s.FoundMark()
}

// The process is killed, or the power fails, before each change of the disk during a conversion. No entry may change,
// and other nodes would refuse a node whose mark has fallen.
func TestCrashWhileConverting_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, old := range oldDirectories {
		t.Run(old.zip, func(t *testing.T) {
			t.Parallel()
			mem := unpackOld(t, old.zip, old.dir)
			want, mark := contentOf(t, mem, true)
			var mu sync.Mutex // guards rng and crashes
			var crashes []*vfs.MemFS
			rng := rand.New(rand.NewPCG(1, 5))
			contentOf(t, storetest.Inject(mem, func(op errorfs.Op) error {
				if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
					mu.Lock()
					defer mu.Unlock()
					for _, percent := range []int{100, 50 * rng.IntN(2)} {
						crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng}))
					}
				}
				return nil
			}), false)
			for i, left := range append(crashes, mem) {
				for _, readOnly := range []bool{true, false} {
					if got, found := contentOf(t, left, readOnly); got != want || found < mark {
						t.Fatalf("crash %d, read-only %v: mark %d, want %d\n%s\nwant\n%s", i, readOnly, found, mark, got, want)
					}
				}
			}
			t.Logf("%d crashes, %d lines of content", len(crashes), strings.Count(want, "\n"))
		})
	}
}

// Pebble's logs must not keep their space. The end of an idle stream must be on record, for the repair of a table.
func TestConvertedDirectory(t *testing.T) {
	mem := unpackOld(t, "0.3", "data")
	closeStore(t, open(t, mem))
	if names := databaseFiles(t, mem); slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".log") }) {
		t.Errorf("the files are %v", names)
	}
	s := open(t, mem)
	defer closeStore(t, s)
	streams, err := s.Streams()
	check(t, err)
	for _, id := range streams {
		l, _, err := s.Load(id)
		check(t, err)
		if end := s.StoredEnd(id); l.Tail != nil && end != l.Tail.ID {
			t.Errorf("stream %d ends at %d, and its record says %d", id, l.Tail.ID, end)
		}
	}
}

// A conversion must not take damage in the log for its end, and so make the loss final.
func TestDamagedOldLog(t *testing.T) {
	for _, old := range oldDirectories {
		mem := unpackOld(t, old.zip, old.dir)
		path, content := newestFile(t, mem, ".log")
		disk := mem.CrashClone(vfs.CrashCloneCfg{})
		content[30] ^= 1
		overwrite(t, disk, path, content)
		wantRefused(t, old.zip+", the first write", disk)
		for _, name := range databaseFiles(t, mem) {
			if strings.HasSuffix(name, ".log") {
				check(t, mem.Remove("data/db/"+name))
			}
		}
		wantRefused(t, old.zip+", no log", mem)
	}
}

// Release 0.3 has recorded how far its log was synced. A shorter log has lost acknowledged entries.
func TestOldLogBelowItsSeal(t *testing.T) {
	const logSlot = 20
	mem := unpackOld(t, "0.3", "data")
	path, content := newestFile(t, mem, "000019.log")
	seals := synced.NewFile(mem, "data/db")
	check(t, seals.Write(logSlot, synced.End{Number: 19, Size: 100}))
	check(t, seals.Close())
	closeStore(t, open(t, mem.CrashClone(vfs.CrashCloneCfg{})))
	overwrite(t, mem, path, content[:20])
	wantRefused(t, "a log that is cut off", mem)
}
