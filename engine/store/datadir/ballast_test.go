package datadir

import (
	"bytes"
	"log/slog"
	"os"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// thinFS answers a preallocation with err, and reserves nothing.
type thinFS struct {
	vfs.FS
	err error
}

type thinFile struct {
	vfs.File
	err error
}

func (fs thinFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	return thinFile{file, fs.err}, err
}

func (f thinFile) Preallocate(int64, int64) error { return f.err }

// A ballast without blocks frees nothing. It must be replaced by one that no file system can compress.
func TestBallastHoldsBlocks(t *testing.T) {
	const size = 1 << 20
	for _, answer := range []error{nil, syscall.EOPNOTSUPP} {
		b := Ballast{Dir: &Dir{fs: thinFS{vfs.Default, answer}, path: t.TempDir()}, Bytes: size, Log: slog.Default()}
		name := b.Dir.File(ballastName)
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(name, size); err != nil {
			t.Fatal(err)
		}
		if missing := b.Missing(); missing < size/2 {
			t.Errorf("a hollow ballast lacks only %d bytes", missing)
		}
		b.Fill()
		content, err := os.ReadFile(name)
		if zeros := bytes.Count(content, []byte{0}); err != nil || len(content) != size || zeros > size/100 {
			t.Errorf("preallocation answers %v: %d of %d bytes are zeros, %v", answer, zeros, len(content), err)
		}
	}
}
