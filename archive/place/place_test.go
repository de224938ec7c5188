package place

import (
	"errors"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/internal/atomicfile"
)

// TestMain keeps the tests away from the machine's own AWS configuration, and from the metadata service.
func TestMain(m *testing.M) {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Setenv("AWS_CONFIG_FILE", os.DevNull)
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	os.Setenv("AWS_ACCESS_KEY_ID", "key")
	os.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, says string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Fatalf("got %v, want an error with %q", err, says)
	}
}

func open(t *testing.T, name, endpoint string) Place {
	t.Helper()
	p, err := Open(t.Context(), name, Options{Endpoint: endpoint, Create: true})
	must(t, err)
	return p
}

func wantFile(t *testing.T, p Place, name, want string) {
	t.Helper()
	if data, err := p.Get(t.Context(), name); err != nil || string(data) != want {
		t.Fatalf("%s has %d bytes %.40q (%v), want %d bytes %.40q", name, len(data), data, err, len(want), want)
	}
}

func wantList(t *testing.T, p Place, folder string, want ...string) []File {
	t.Helper()
	files, err := p.List(t.Context(), folder)
	if err != nil || !slices.EqualFunc(files, want, func(f File, name string) bool { return f.Name == name }) {
		t.Fatalf("%s lists %v (%v), want %q", p, files, err, want)
	}
	return files
}

// conforms checks that a new place keeps files as they are, and lets one backup run at a time.
func conforms(t *testing.T, p Place) {
	t.Helper()
	ctx := t.Context()
	if _, err := p.Get(ctx, "streams/x/1"); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("a missing file: %v", err)
	}
	wantList(t, p, "streams/")
	for range 2 {
		unlock, err := p.Lock(ctx)
		must(t, err)
		if _, err := p.Lock(ctx); !errors.Is(err, ErrLocked) {
			t.Fatalf("locked twice: %v", err)
		}
		for _, name := range []string{"streams/x/2", "streams/x/1", "streams2"} {
			must(t, errors.Join(p.Put(ctx, name, nil), p.Put(ctx, name, []byte(name))))
		}
		wantFile(t, p, "streams/x/2", "streams/x/2")
		if f := wantList(t, p, "streams/", "streams/x/1", "streams/x/2")[0]; f.Size != int64(len(f.Name)) {
			t.Fatalf("listed %v", f)
		}
		unlock()
	}
}

func removes(t *testing.T, p Place) {
	t.Helper()
	must(t, errors.Join(p.Remove(t.Context(), "streams/x/2"), p.Remove(t.Context(), "streams/x/2")))
	wantList(t, p, "streams/", "streams/x/1")
}

func TestPlaces(t *testing.T) {
	server := httptest.NewServer(newStore(t))
	defer server.Close()
	dir := filepath.Join(t.TempDir(), "new", "place")
	for _, name := range []string{dir, "s3://bkt/a/b", "s3://bkt//ä +%/", "s3://bkt"} {
		p := open(t, name, server.URL)
		conforms(t, p)
		removes(t, p)
		readsRanges(t, p)
		listsAfter(t, p)
	}
}

// What a killed or failed run leaves must not fill the disk, and the files of others must stay.
func TestUnfinishedFiles(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(dir, link))
	p := open(t, link, "")
	must(t, p.Put(t.Context(), "a/file", nil))
	must(t, os.WriteFile(filepath.Join(dir, "a", "other.tmp"), nil, 0o600))
	var killed string
	must(t, atomicfile.WriteFunc(filepath.Join(dir, "a", "file"), func(f *os.File) error {
		killed = f.Name()
		return nil
	}))
	must(t, os.WriteFile(killed, nil, 0o600))
	wantList(t, p, "", "a/file")
	unlock, err := p.Lock(t.Context())
	must(t, err)
	defer unlock()
	if p.Put(t.Context(), "a", nil) == nil {
		t.Fatal("a file has replaced a folder")
	}
	top, _ := fs.Glob(os.DirFS(dir), "*.tmp")
	below, _ := fs.Glob(os.DirFS(dir), "a/*.tmp")
	if left := append(top, below...); !slices.Equal(left, []string{"a/other.tmp"}) {
		t.Fatalf("left %q", left)
	}
}

// The folders of dropped streams must not pile up.
func TestEmptyFolder(t *testing.T) {
	p := Directory(t.TempDir())
	must(t, errors.Join(p.Put(t.Context(), "a/file", nil), p.Remove(t.Context(), "a/file")))
	if left, err := os.ReadDir(string(p)); err != nil || len(left) != 0 {
		t.Fatalf("left %v, %v", left, err)
	}
}

// A directory in which nothing can be written must not be reported as locked.
func TestCannotLock(t *testing.T) {
	_, err := Directory(filepath.Join(t.TempDir(), "gone")).Lock(t.Context())
	if err == nil || errors.Is(err, ErrLocked) {
		t.Fatal(err)
	}
}

// A file that was written through a link must be listed. Otherwise a backup succeeds, and no restore finds its files.
func TestLinkedFolder(t *testing.T) {
	d := Directory(t.TempDir())
	must(t, d.Put(t.Context(), "streams/a/1", nil))
	must(t, os.Symlink(t.TempDir(), d.path("streams/b")))
	must(t, d.Put(t.Context(), "streams/b/1", nil))
	wantList(t, d, "streams/", "streams/a/1", "streams/b/1")
}
