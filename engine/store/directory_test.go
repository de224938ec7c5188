package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/datadir"
)

func mustOpen(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open(Config{Dir: "data", FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustClose(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// refusal returns the kind and the text of the datadir.Error for directory data.
func refusal(t *testing.T, fs vfs.FS) (datadir.Refusal, string) {
	t.Helper()
	s, err := Open(Config{Dir: "data", FS: fs})
	if err == nil {
		s.Close()
		t.Fatal("opened")
	}
	var refused *datadir.Error
	if !errors.As(err, &refused) {
		t.Fatalf("error is no datadir.Error: %v", err)
	}
	return refused.Kind, err.Error()
}

func readFile(t *testing.T, fs vfs.FS, name string) string {
	t.Helper()
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeFile(t *testing.T, fs vfs.FS, name, text string) {
	t.Helper()
	f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.Write([]byte(text))
	}
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// removeFiles removes the files of the database whose names contain part.
func removeFiles(t *testing.T, fs vfs.FS, part string) {
	t.Helper()
	names, err := fs.List("data/db")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.Contains(name, part) && !strings.HasPrefix(name, "marker") {
			if err := fs.Remove("data/db/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// The identity must survive a restart: other nodes would refuse a node with a new one, and
// a node without its name could be started under another.
func TestIdentityLasts(t *testing.T) {
	fs := vfs.NewMem()
	if seen, err := datadir.Inspect(fs, "data"); err != nil || seen != (datadir.Identity{}) {
		t.Fatalf("a directory that is not there is of %v, %v", seen, err)
	}
	s := mustOpen(t, fs)
	id := s.Identity()
	if id.NodeID <= 1000 || id.Formed() {
		t.Fatalf("new directory is of %v", id)
	}
	if err := s.Form("a node", 77); err != nil {
		t.Fatal(err)
	}
	if err := s.Form("a node", 77); err != nil {
		t.Fatalf("forming again: %v", err)
	}
	if err := s.Form("another", 77); err == nil {
		t.Fatal("formed as another node")
	}
	if err := s.SetMeta("founders", []byte("n1 n2")); err != nil {
		t.Fatal(err)
	}
	mustClose(t, s)

	s = mustOpen(t, fs)
	defer mustClose(t, s)
	id.Name, id.Cluster = "a node", 77
	if s.Identity() != id {
		t.Fatalf("identity is %v, was %v", s.Identity(), id)
	}
	if seen, err := datadir.Inspect(fs, "data"); err != nil || seen != id {
		t.Fatalf("inspected %v, %v", seen, err)
	}
	if v, ok, err := s.Meta("founders"); string(v) != "n1 n2" || !ok || err != nil {
		t.Fatalf("founders are %q, %v, %v", v, ok, err)
	}
	if _, ok, err := s.Meta("node"); ok || err != nil {
		t.Fatalf("a record that was never set: %v, %v", ok, err)
	}
}

// A loss of power must not remove a data directory, nor the parents that were made for it.
func TestNewParentsLast(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s, err := Open(Config{Dir: "a/b/data", FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, s)
	left := fs.CrashClone(vfs.CrashCloneCfg{})
	if id, err := datadir.Inspect(left, "a/b/data"); err != nil || id != s.Identity() {
		t.Fatalf("after a crash the directory is of %v, %v", id, err)
	}
}

// Other users must not read entries, also in a directory that was made for the store.
func TestOthersKeptOut(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	s, err := Open(Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, s)
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o750 {
		t.Fatalf("mode %v, %v", info.Mode(), err)
	}
}

// A directory that cannot be used for another reason must not be reported as in use: an
// operator would look for a process that does not exist.
func TestUnusableDirectory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, readOnly := range []bool{false, true} {
		_, err := Open(Config{Dir: file, ReadOnly: readOnly})
		refused, ok := errors.AsType[*datadir.Error](err)
		if !ok || refused.Kind != datadir.Unusable || !strings.Contains(err.Error(), "cannot be used: open ") {
			t.Fatal(err)
		}
	}
}

// If one of these directories were opened anyway, promises or other files would be lost.
func TestDirectoryRefused(t *testing.T) {
	t.Run("locked", func(t *testing.T) {
		fs := vfs.NewMem()
		s := mustOpen(t, fs)
		defer mustClose(t, s)
		if kind, text := refusal(t, fs); kind != datadir.Locked || !strings.Contains(text, "data directory data is in use") {
			t.Fatal(text)
		}
	})
	t.Run("foreign files", func(t *testing.T) {
		fs := vfs.NewMem()
		fs.MkdirAll("data", 0o700)
		writeFile(t, fs, "data/thesis.txt", "all of it")
		if kind, text := refusal(t, fs); kind != datadir.Foreign || !strings.Contains(text, "thesis.txt") {
			t.Fatal(text)
		}
		if _, err := datadir.Inspect(fs, "data"); err == nil {
			t.Fatal("inspected as if it were new")
		}
	})
	t.Run("newer format", func(t *testing.T) {
		fs := vfs.NewMem()
		mustClose(t, mustOpen(t, fs))
		writeFile(t, fs, "data/WALLE", "WALLE data directory, format 99\nanything\n")
		if kind, text := refusal(t, fs); kind != datadir.Newer || !strings.Contains(text, "format 99") {
			t.Fatal(text)
		}
	})
	t.Run("damaged stamp", func(t *testing.T) {
		fs := vfs.NewMem()
		mustClose(t, mustOpen(t, fs))
		text := readFile(t, fs, "data/WALLE")
		for i := range text {
			b := []byte(text)
			b[i] ^= 1
			writeFile(t, fs, "data/WALLE", string(b))
			if kind, text := refusal(t, fs); kind != datadir.Damaged && kind != datadir.Newer {
				t.Fatalf("bit of byte %d: %s", i, text)
			}
		}
	})
	t.Run("lost database", func(t *testing.T) {
		fs := vfs.NewMem()
		mustClose(t, mustOpen(t, fs))
		fs.RemoveAll("data/db")
		if kind, text := refusal(t, fs); kind != datadir.Damaged || !strings.Contains(text, "db is missing") {
			t.Fatal(text)
		}
	})
	t.Run("lost log", func(t *testing.T) {
		fs := vfs.NewMem()
		mustClose(t, mustOpen(t, fs))
		removeFiles(t, fs, "1.journal")
		if kind, text := refusal(t, fs); kind != datadir.Damaged {
			t.Fatal(text)
		}
	})
	t.Run("lost tables", func(t *testing.T) {
		fs := vfs.NewMem()
		for range 3 {
			mustClose(t, mustOpen(t, fs))
		}
		removeFiles(t, fs, ".sst")
		if kind, text := refusal(t, fs); kind != datadir.Damaged || strings.Contains(text, "\n") {
			t.Fatal(text)
		}
	})
	t.Run("lost manifest", func(t *testing.T) {
		fs := vfs.NewMem()
		mustClose(t, mustOpen(t, fs))
		removeFiles(t, fs, "MANIFEST-")
		if kind, text := refusal(t, fs); kind != datadir.Damaged {
			t.Fatal(text)
		}
	})
	t.Run("another's database", func(t *testing.T) {
		fs := vfs.NewMem()
		mustClose(t, mustOpen(t, fs))
		fs.Rename("data", "other")
		mustClose(t, mustOpen(t, fs))
		fs.RemoveAll("data/db")
		if err := fs.Rename("other/db", "data/db"); err != nil {
			t.Fatal(err)
		}
		if kind, text := refusal(t, fs); kind != datadir.Foreign || !strings.Contains(text, "db belongs to node") {
			t.Fatal(text)
		}
	})
}

// A tool that opens a store read-only must not change the directory.
func TestReadOnly(t *testing.T) {
	fs := vfs.NewMem()
	if _, err := Open(Config{Dir: "data", FS: fs, ReadOnly: true}); err == nil {
		t.Fatal("opened a directory that is not there")
	}
	if _, err := fs.Stat("data"); err == nil {
		t.Fatal("made a directory")
	}
	mustClose(t, mustOpen(t, fs))
	s, err := Open(Config{Dir: "data", FS: fs, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, s)
	if err := s.SetMeta("a", nil); err == nil {
		t.Fatal("wrote")
	}
}

// A raised format must survive a power cut with all records, and never falls.
func TestRaiseFormat(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s, err := Open(Config{Dir: "data", FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, s)
	for _, step := range []struct{ version, format int }{{12, 12}, {13, 13}, {12, 13}} {
		if err := errors.Join(s.SetMeta("record", []byte{byte(step.version)}), s.RaiseFormat(step.version)); err != nil {
			t.Fatal(err)
		}
		next := mustOpen(t, fs.CrashClone(vfs.CrashCloneCfg{}))
		record, ok, err := next.Meta("record")
		if !ok || int(record[0]) != step.version || next.dir.Format() != step.format {
			t.Errorf("%+v: format %d, record %v, %v", step, next.dir.Format(), record, err)
		}
		mustClose(t, next)
	}
}
