package store_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// newestFile returns the path and the content of the newest file of the database with
// part in its name.
func newestFile(t *testing.T, fs vfs.FS, part string) (path string, content []byte) {
	t.Helper()
	names, err := fs.List("data/db")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.Contains(name, part) && !strings.HasPrefix(name, "marker") {
			path = max(path, "data/db/"+name)
		}
	}
	file, err := fs.Open(path)
	if err == nil {
		content, err = io.ReadAll(file)
	}
	if err == nil {
		err = file.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return path, content
}

func overwrite(t *testing.T, fs vfs.FS, path string, content []byte) {
	t.Helper()
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = file.Write(content)
	}
	if err == nil {
		err = errors.Join(file.Sync(), file.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Damage in the log must not be mistaken for its end: the replica would have forgotten
// what it acknowledged and promised after that point. This must hold from the first start
// on, wherever the damage is, and for writes of any size. Only damage in the last few
// writes cannot be told from a crash.
func TestDamagedLog_Slow(t *testing.T) {
	longtest.Slow(t)
	const fewLast = 4
	for _, test := range []struct{ writes, bytes int }{{40, 100}, {300, 1000}, {60, 50_000}} {
		fs := vfs.NewCrashableMem()
		s, err := store.Open(store.Config{Dir: "data", FS: fs})
		if err != nil {
			t.Fatal(err)
		}
		log := storetest.Log{Term: 1}
		var marks [][]byte
		for range test.writes {
			entries := log.Marked(1, test.bytes)
			marks = append(marks, entries[0].Data[:storetest.MarkBytes])
			p, err := s.Apply([]replication.Write{{Stream: 1, State: &replication.State{First: 1}, Entries: entries}}, true)
			if err == nil {
				err = p.Wait()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		left := fs.CrashClone(vfs.CrashCloneCfg{})
		closeStore(t, s)
		closeStore(t, open(t, left.CrashClone(vfs.CrashCloneCfg{}))) // a crash must not be reported as damage

		path, content := newestFile(t, left, firstJournal)
		end := bytes.Index(content, marks[len(marks)-1]) // the rest belongs to an older log
		damaged, missed := 0, 0
		for _, mark := range marks[:len(marks)-fewLast] {
			at := bytes.Index(content, mark)
			if at < 0 || at > end {
				continue
			}
			damaged++
			disk := left.CrashClone(vfs.CrashCloneCfg{})
			content[at] ^= 1
			overwrite(t, disk, path, content)
			content[at] ^= 1
			s, err := store.Open(store.Config{Dir: "data", FS: disk})
			if err == nil {
				closeStore(t, s)
			}
			if refused, ok := errors.AsType[*datadir.Error](err); !ok || refused.Kind != datadir.Damaged {
				missed++
			}
		}
		if damaged == 0 || missed > 0 {
			t.Errorf("writes of %d bytes: %d were damaged in the log, %d of them unseen", test.bytes, damaged, missed)
		}
	}
}

// The manifest lists the tables. Damage in it must not be mistaken for its end either:
// tables that are named after that point would be forgotten, and deleted.
func TestDamagedManifest(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := open(t, fs) // with small memtables, so that there are many tables
	log := storetest.Log{Term: 1}
	for range 100 {
		if _, err := s.Apply([]replication.Write{{Stream: 1, State: &replication.State{First: 1}, Entries: log.Noise(10, 1000)}}, false); err != nil {
			t.Fatal(err)
		}
	}
	left := fs.CrashClone(vfs.CrashCloneCfg{})
	closeStore(t, s)
	path, content := newestFile(t, left, "MANIFEST-")
	missed, most := 0, len(content)*3/4 // damage in the last record looks like a torn write
	for at := 0; at < most; at += 1 + most/50 {
		disk := left.CrashClone(vfs.CrashCloneCfg{})
		content[at] ^= 1
		overwrite(t, disk, path, content)
		content[at] ^= 1
		s, err := store.Open(store.Config{Dir: "data", FS: disk})
		if err == nil {
			closeStore(t, s)
		}
		if refused, ok := errors.AsType[*datadir.Error](err); !ok || refused.Kind != datadir.Damaged {
			missed++
		}
	}
	if missed > 0 {
		t.Errorf("%d times damage in %d bytes was not seen", missed, most)
	}
}
