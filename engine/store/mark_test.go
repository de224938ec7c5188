package store_test

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A node would be refused after a power failure if it were found below a mark that it has reported. And a
// snapshot would not be noticed if later syncs did not raise the mark beyond it.
func TestMark(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 3))
	mem := vfs.NewCrashableMem()
	w := newWriter(t, open(t, mem), 1)
	defer closeStore(t, w.store)
	for round := range 10 {
		for range 5 {
			w.step(t)
		}
		reported := w.store.Mark()
		crashed := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: round % 2 * 50, RNG: rng})
		left := open(t, crashed)
		found := left.FoundMark()
		closeStore(t, left)
		left = open(t, crashed)
		again := left.FoundMark()
		closeStore(t, left)
		if found < reported || again < reported {
			t.Fatalf("round %d: reported %d, found %d and then %d", round, reported, found, again)
		}

		w.wait(t, len(w.waits))
		for safe := w.safe; w.safe < safe+3; w.wait(t, len(w.waits)) {
			w.step(t)
		}
		mark := w.store.Mark()
		if mark <= found {
			t.Fatalf("round %d: a snapshot is at %d, and later syncs at %d", round, found, mark)
		}
		if err := w.store.SetMeta("a", nil); err != nil || w.store.Mark() != mark {
			t.Fatalf("a record has raised the mark from %d to %d: %v", mark, w.store.Mark(), err)
		}
	}
}
