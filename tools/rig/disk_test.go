package rig

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/walle-log/walle/sqltests/installed"
)

// TestPowerFailure fails if a disk keeps unsynced data when its power is cut, or loses synced
// data.
func TestPowerFailure(t *testing.T) {
	d, err := newDisk(t.TempDir(), 64<<20, BlockDevice)
	if err != nil {
		installed.Need(t, fmt.Errorf("no disk whose power can be cut: %w", err))
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	appendTo := func(name, text string, sync bool) {
		t.Helper()
		f, err := os.OpenFile(filepath.Join(d.Data(), name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
		if sync {
			if err := f.Sync(); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	content := func(name string) string {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(d.Data(), name))
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		return string(text)
	}
	// Each round begins with what the one before has left.
	want := ""
	for range 3 {
		appendTo("log", "synced,", true)
		want += "synced,"
		appendTo("log", "not synced,", false)
		appendTo("new", "not synced", false)
		if got := content("log") + content("new"); got != want+"not synced,not synced" {
			t.Fatalf("before the failure the files have %q", got)
		}
		if err := d.CutPower(); err != nil {
			t.Fatal(err)
		}
		if got := content("log"); got != want {
			t.Errorf("the log is %q after the failure, want %q", got, want)
		}
		if got := content("new"); got != "" {
			t.Errorf("a file that was never synced has %q", got)
		}
	}
}

// TestFill fails if a full disk takes another write, or if a freed one does not.
func TestFill(t *testing.T) {
	for _, m := range []Medium{MemoryDisk, BlockDevice} {
		d, err := newDisk(t.TempDir(), 64<<20, m)
		if err != nil {
			installed.Need(t, fmt.Errorf("no disk that can be filled: %w", err))
		}
		t.Cleanup(func() {
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		})
		write := func() error { return os.WriteFile(filepath.Join(d.Data(), "file"), make([]byte, 1<<20), 0o644) }
		free, err := d.Fill()
		if err != nil {
			t.Fatal(err)
		}
		if write() == nil {
			t.Error("a full disk takes a file")
		}
		free()
		if err := write(); err != nil {
			t.Error("after room was made: ", err)
		}
	}
}
