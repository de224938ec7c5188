package store_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/tools/longtest"
)

// endings are the ways in which the end of a file is damaged. Its data end at end.
var endings = map[string]func(content []byte, end int) []byte{
	"one byte":        func(b []byte, end int) []byte { b[end-10] ^= 1; return b },
	"zeros":           func(b []byte, end int) []byte { clear(b[end-10:]); return b },
	"a block of 4 kB": func(b []byte, end int) []byte { clear(b[(end-1)&^4095:]); return b },
	"cut off":         func(b []byte, end int) []byte { return b[:end-10] },
	"empty":           func(b []byte, end int) []byte { return nil },
}

func databaseFiles(t *testing.T, fs vfs.FS) []string {
	t.Helper()
	names, err := fs.List("data/db")
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return names
}

// wantRefused checks that neither a tool nor a node opens a damaged directory, or deletes anything in it.
func wantRefused(t *testing.T, what string, fs vfs.FS) {
	t.Helper()
	before := databaseFiles(t, fs)
	for _, readOnly := range []bool{true, false} {
		s, err := store.Open(store.Config{Dir: "data", FS: fs, ReadOnly: readOnly})
		if err == nil {
			closeStore(t, s)
		}
		if e, ok := errors.AsType[*datadir.Error](err); !ok || e.Kind != datadir.Damaged {
			t.Errorf("%s, read-only %v: the damage is not seen: %v", what, readOnly, err)
		}
	}
	if after := databaseFiles(t, fs); !slices.Equal(before, after) {
		t.Errorf("%s: the files were %v, and are %v", what, before, after)
	}
}

// openSealing opens a store that seals its log only when it is closed, and writes a record.
func openSealing(t *testing.T, fs vfs.FS, value []byte) *store.Store {
	t.Helper()
	s, err := store.Open(store.Config{Dir: "data", FS: fs, MemTableBytes: 256 << 10, SealAfter: time.Hour})
	if err == nil {
		err = s.SetMeta("last", value)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The last record of a manifest may be a flush whose log is gone. Without the record, its tables would be deleted.
func TestDamagedEndOfManifest(t *testing.T) {
	fs := vfs.NewCrashableMem()
	closeStore(t, openSealing(t, fs, []byte("flushed by the next start")))
	s := open(t, fs)
	defer closeStore(t, s)
	check := func(when string) {
		left := fs.CrashClone(vfs.CrashCloneCfg{})
		for how, damage := range endings {
			disk := left.CrashClone(vfs.CrashCloneCfg{})
			path, content := newestFile(t, disk, "MANIFEST-")
			overwrite(t, disk, path, damage(content, len(content)))
			wantRefused(t, when+", "+how, disk)
		}
	}
	check("after a start")
	if err := errors.Join(s.SetMeta("last", []byte("flushed now")), s.Flush()); err != nil {
		t.Fatal(err)
	}
	check("after a flush")
}

// Pebble keeps the previous manifest, which lacks the newest tables.
func TestMarkerOfPreviousManifest(t *testing.T) {
	fs := vfs.NewMem()
	marker := func() string {
		names := databaseFiles(t, fs)
		isMarker := func(name string) bool { return strings.HasPrefix(name, "marker.manifest.") }
		return "data/db/" + names[slices.IndexFunc(names, isMarker)]
	}
	closeStore(t, openSealing(t, fs, []byte("flushed by the next start")))
	previous := marker()
	closeStore(t, open(t, fs))
	if err := fs.Rename(marker(), previous); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, "previous marker", fs)
	if err := fs.Remove(previous); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, "no marker", fs)
}

// The damage may take with it everything that follows the last write in the log.
func TestLostEndOfSealedLog(t *testing.T) {
	const mark = "the last write"
	fs := vfs.NewCrashableMem()
	closeStore(t, openSealing(t, fs, append(make([]byte, 5000), mark...)))
	path, content := newestFile(t, fs, firstJournal)
	for how, damage := range endings {
		disk := fs.CrashClone(vfs.CrashCloneCfg{})
		overwrite(t, disk, path, damage(slices.Clone(content), bytes.Index(content, []byte(mark))+len(mark)))
		wantRefused(t, how, disk)
	}
	if err := fs.Remove(path); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, "no log", fs)
}

// A seal may end anywhere in a block of the log, also in the rest that stays empty.
func TestSealAtEndOfBlock(t *testing.T) {
	fs := vfs.NewMem()
	for size := 32<<10 - 110; size < 32<<10-35; size += 3 {
		closeStore(t, openSealing(t, fs, make([]byte, size)))
	}
}

// No crash during a flush, a seal or a stop may look like damage.
func TestCrashWhileSealing_Slow(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("opens hundreds of stores")
	}
	mem := vfs.NewCrashableMem()
	closeStore(t, openSealing(t, mem, []byte("first")))
	for _, left := range crashesOf(mem, func(fs vfs.FS) {
		s := openSealing(t, fs, []byte("second"))
		if err := errors.Join(s.Flush(), s.SetMeta("last", []byte("third"))); err != nil {
			t.Error(err)
		}
		closeStore(t, s)
	}) {
		closeStore(t, open(t, left))
	}
}

// Earlier releases do not write the file SYNCED, a crash may tear it, and after a rollback it is out of date.
func TestOpensWithoutSyncedEnds(t *testing.T) {
	fs := vfs.NewMem()
	closeStore(t, openSealing(t, fs, nil))
	path, old := newestFile(t, fs, "SYNCED")
	if err := fs.Remove(path); err != nil {
		t.Fatal(err)
	}
	for _, content := range [][]byte{nil, old, old[:len(old)/3], bytes.Repeat([]byte{0xff}, len(old))} {
		closeStore(t, openSealing(t, fs, nil))
		overwrite(t, fs, path, content)
	}
	closeStore(t, open(t, fs))
}
