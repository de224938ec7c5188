package store_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
)

// Damage in the very last write must not be taken for a torn one, if the store was idle afterwards or was closed.
func TestDamagedEndOfSealedLog(t *testing.T) {
	const mark = "the last write"
	write := func(sealAfter time.Duration) (*store.Store, *vfs.MemFS) {
		fs := vfs.NewCrashableMem()
		s, err := store.Open(store.Config{Dir: "data", FS: fs, SealAfter: sealAfter})
		if err == nil {
			err = s.SetMeta("last", []byte(mark))
		}
		if err != nil {
			t.Fatal(err)
		}
		return s, fs
	}
	refused := func(fs *vfs.MemFS) bool {
		disk := fs.CrashClone(vfs.CrashCloneCfg{})
		path, content := newestFile(t, disk, firstJournal)
		content[bytes.Index(content, []byte(mark))] ^= 1
		overwrite(t, disk, path, content)
		s, err := store.Open(store.Config{Dir: "data", FS: disk})
		if err == nil {
			closeStore(t, s)
		}
		e, ok := errors.AsType[*datadir.Error](err)
		return ok && e.Kind == datadir.Damaged
	}

	s, fs := write(time.Hour)
	closeStore(t, s)
	if !refused(fs) {
		t.Fatal("after Close, the damage is not seen")
	}
	closeStore(t, open(t, fs))

	s, fs = write(time.Millisecond)
	defer closeStore(t, s)
	for end := time.Now().Add(time.Minute); !refused(fs); {
		if time.Now().After(end) {
			t.Fatal("in an idle store, the damage is not seen")
		}
	}
}
