package instance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/walle-log/walle/failover/wal"
)

// A rewound server must not find the records that its former timeline has after the fork.
func TestEraseAbandoned(t *testing.T) {
	w := WAL{t.TempDir(), 4}
	want := map[string]string{w.size.File(2, 4): "abcd", w.size.File(2, 8): "abc\x00", w.size.File(3, 8): "abcd"}
	for name := range want {
		if err := os.WriteFile(filepath.Join(w.dir, name), []byte("abcd"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.EraseAbandoned(wal.History{{Timeline: 1}, {Timeline: 2, Begin: 2}, {Timeline: 3, Begin: 11}}); err != nil {
		t.Fatal(err)
	}
	for name, content := range want {
		if got, err := os.ReadFile(filepath.Join(w.dir, name)); string(got) != content {
			t.Errorf("%s has %q, %v", name, got, err)
		}
	}
}
