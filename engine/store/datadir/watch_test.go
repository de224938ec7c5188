package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A Watch must notice each loss after which the next start lacks entries, and nothing that a node or a person may do.
func TestWatch(t *testing.T) {
	write := func(path string) error { return os.WriteFile(path, nil, 0o600) }
	replace := func(path string) error { return errors.Join(write(path+".new"), os.Rename(path+".new", path)) }
	move := func(path string) error { return os.Rename(path, path+".old") }
	for _, c := range []struct {
		change func(string) error
		name   string
		gone   bool
	}{
		{os.RemoveAll, "", true},
		{move, "", true},
		{os.RemoveAll, DatabaseName, true},
		{os.Remove, StampName, true},
		{os.Remove, "db/1.journal", true},
		{replace, "db/0.journal", true},
		{replace, StampName, false},
		{write, "db/0.journal", false},
		{os.Remove, ballastName, false},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		w := NewWatch(dir)
		defer w.Close()
		err := errors.Join(os.MkdirAll(filepath.Join(dir, DatabaseName), 0o700), write(filepath.Join(dir, StampName)), w.Check())
		for _, name := range []string{ballastName, "db/0.journal", "db/1.journal"} {
			err = errors.Join(err, write(filepath.Join(dir, name)), w.Check())
		}
		if err := errors.Join(err, c.change(filepath.Join(dir, c.name))); err != nil {
			t.Fatal(err)
		}
		if err := w.Check(); errors.Is(err, ErrGone) != c.gone {
			t.Errorf("after a change of %q: %v", c.name, err)
		}
	}
}
