package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Damage behind a cached block must be found before other nodes delete their copies.
func TestRereadBypassesCache(t *testing.T) { inBothLayouts(t, rereadBypassesCache) }

func rereadBypassesCache(t *testing.T, fs vfs.FS) {
	s := open(t, flushedOn(t, fs))
	defer closeStore(t, s)
	check(t, s.Compact()) // so that no compaction takes the entries out of the damaged file
	entries, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, From: 1, To: storetest.AllEntries}))
	if err != nil {
		t.Fatal(err)
	}
	last := entries[len(entries)-1].ID
	if err := s.Reread(1, 1, last); err != nil {
		t.Fatalf("intact entries: %v", err)
	}
	damageTable(t, fs)
	if _, corrupt := errors.AsType[*store.CorruptError](s.Reread(1, 1, last)); !corrupt {
		t.Error("the damage is not found")
	}
}

// The scrub reads each entry of a large table, and its pauses must not keep the files of deleted entries on the disk.
func TestRereadSomeHoldsNoFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := openWith(t, store.Config{FS: fs, MemTableBytes: 16 << 20})
		defer closeStore(t, s)
		const size = 3000 * 1000
		entries := (&storetest.Log{Term: 1}).Noise(3000, 1000)
		_, err := s.Apply([]replication.Write{{Stream: 1, State: inTerms(1), Entries: entries}}, false)
		check(t, errors.Join(err, s.Checkpoint(), s.Compact()))
		read := 0
		check(t, s.RereadSome(func(bytes int) bool {
			read += bytes
			return true
		}))
		if read < size || read > size*11/10 {
			t.Errorf("%d bytes were read for entries of %d", read, size)
		}
		check(t, s.RereadSome(func(int) bool {
			check(t, errors.Join(s.Drop(1), purge(t, s)))
			return true
		}))
		if left := blobFiles(t, fs, "data/db"); len(left) > 0 {
			t.Errorf("the dropped entries are still in %v", left)
		}
	})
}

// A running node has the content of its log in memory, so it must survive damage there, once it has looked.
func TestRereadStartReplacesLog(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := open(t, fs)
	defer closeStore(t, s)
	for i := range 10 {
		if err := s.SetMeta(fmt.Sprint("record ", i), nil); err != nil {
			t.Fatal(err)
		}
	}
	path, content := newestFile(t, fs, firstJournal)
	content[bytes.Index(content, []byte("record 0"))] ^= 1
	overwrite(t, fs, path, content)
	if err := s.RereadStart(); err != nil {
		t.Fatal(err)
	}
	restarted := open(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	defer closeStore(t, restarted)
	if _, ok, err := restarted.Meta("record 0"); !ok || err != nil {
		t.Errorf("the record is lost: %v", err)
	}
}

// Damage that would keep the node from starting must be found while it runs.
func TestRereadStartFindsDamage(t *testing.T) {
	for _, file := range []string{"MANIFEST-", ".sst"} { // the only table has the node's records
		fs := vfs.NewMem()
		s := open(t, fs)
		if err := s.RereadStart(); err != nil {
			t.Fatalf("intact files: %v", err)
		}
		path, content := newestFile(t, fs, file)
		content[0] ^= 1
		overwrite(t, fs, path, content)
		if refused, ok := errors.AsType[*datadir.Error](s.RereadStart()); !ok || refused.Kind != datadir.Damaged {
			t.Errorf("damage in %s: %v", path, refused)
		}
		closeStore(t, s)
	}
}

// Whatever keeps the next start from opening the directory must be found while the store still runs.
func TestRereadStartFindsLostFiles(t *testing.T) {
	for _, file := range []string{"WALLE", "marker.manifest", ".sst", ".blob"} {
		fs := flushed(t)
		s := open(t, fs)
		for _, dir := range []string{"data", "data/db"} {
			names, _ := fs.List(dir)
			if i := slices.IndexFunc(names, func(name string) bool { return strings.Contains(name, file) }); i >= 0 {
				if err := fs.Remove(fs.PathJoin(dir, names[i])); err != nil {
					t.Fatal(err)
				}
			}
		}
		if refused, ok := errors.AsType[*datadir.Error](s.RereadStart()); !ok || refused.Kind != datadir.Damaged {
			t.Errorf("without %s: %v", file, refused)
		}
		s.Close() // Pebble may miss the file too
	}
}
