package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// An error about a forbidden path must name both users, and the nearest part of the path that exists.
func TestExplainDenied(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o750); err != nil {
		t.Fatal(err)
	}
	me := userText(os.Geteuid())
	want := fmt.Sprintf("runs as user %s, and %s belongs to user %[1]s, with mode 0750.", me, dir)
	for cause, explained := range map[error]bool{syscall.EACCES: true, syscall.ENOENT: false} {
		err := fmt.Errorf("--data: %w", &fs.PathError{Op: "mkdir", Path: filepath.Join(dir, "data", "db"), Err: cause})
		got := explainDenied(err).Error()
		if !strings.HasPrefix(got, err.Error()) || strings.Contains(got, want) != explained {
			t.Errorf("%v: %s", cause, got)
		}
	}
}
