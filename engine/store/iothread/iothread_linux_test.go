package iothread

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

func open(t *testing.T, path string) *file {
	t.Helper()
	f, err := Wrap(vfs.Default).OpenReadWrite(path, Category)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f.(*file)
}

func TestWritesReachTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	f := open(t, path)
	var want []byte
	for i := range 20 {
		p := bytes.Repeat([]byte{byte(i)}, 1<<i)
		if n, err := f.WriteAt(p, int64(len(want))); n != len(p) || err != nil {
			t.Fatalf("wrote %d of %d bytes: %v", n, len(p), err)
		}
		want = append(want, p...)
	}
	if err := errors.Join(f.SyncData(), f.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("late"), 0); !errors.Is(err, os.ErrClosed) {
		t.Errorf("a write after Close: %v", err)
	}
	if got, err := os.ReadFile(path); !bytes.Equal(got, want) {
		t.Errorf("the file has other bytes: %v", err)
	}
}

func TestFailuresAreReported(t *testing.T) {
	const size = 8 << 20
	half, err := unix.MemfdCreate("half", unix.MFD_ALLOW_SEALING|unix.MFD_CLOEXEC)
	if err == nil {
		defer unix.Close(half)
		err = unix.Ftruncate(half, size/2)
	}
	if err == nil {
		_, err = unix.FcntlInt(uintptr(half), unix.F_ADD_SEALS, unix.F_SEAL_GROW)
	}
	if err != nil {
		t.Fatal(err)
	}
	for want, written := range map[os.PathError]int{
		{Op: "write", Path: "/dev/full", Err: unix.ENOSPC}:                       0,
		{Op: "write", Path: fmt.Sprint("/proc/self/fd/", half), Err: unix.EPERM}: size / 2,
		{Op: "sync", Path: "/dev/null", Err: unix.EINVAL}:                        size,
	} {
		n, err := open(t, want.Path).WriteAt(make([]byte, size), 0)
		if got, ok := errors.AsType[*os.PathError](err); !ok || *got != want || n != written {
			t.Errorf("got %v after %d bytes, want %v after %d", err, n, &want, written)
		}
	}
}
