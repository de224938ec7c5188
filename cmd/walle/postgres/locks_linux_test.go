package postgres_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/longtest"
)

// A server must start although a power failure has left its lock file empty.
func TestEmptyLockFile_Slow(t *testing.T) {
	longtest.Slow(t)
	a := newDatabase(t).filled("a")
	lock := filepath.Join(a.data, "postmaster.pid")
	if err := errors.Join(os.WriteFile(lock, nil, 0o644), os.Chmod(lock, 0o644), os.Chtimes(lock, time.Time{}, time.Unix(1, 0))); err != nil {
		t.Fatal(err)
	}
	a.start().is("/primary")
}
