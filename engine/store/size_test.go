package store_test

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
)

// wantSize fails unless stream 1 takes the space of so many entries of 1000 random bytes.
func wantSize(t *testing.T, s *store.Store, entries uint64, when string) {
	t.Helper()
	if got, err := s.DiskUsage(1); err != nil || got < entries*1000 || got > entries*1050 {
		t.Errorf("%s, %d entries take %d bytes: %v", when, entries, got, err)
	}
}

// The store remembers sizes, so each kind of write must correct them.
func TestSizeFollowsWrites(t *testing.T) { inBothLayouts(t, sizeFollowsWrites) }

func sizeFollowsWrites(t *testing.T, fs vfs.FS) {
	s := open(t, fs)
	defer closeStore(t, s)
	all := (&storetest.Log{Term: 1}).Noise(600, 1000)
	for _, step := range []struct {
		name    string
		write   replication.Write
		entries uint64
	}{
		{"at first", replication.Write{Entries: all[400:500]}, 100},
		{"after an append", replication.Write{Entries: all[500:]}, 200},
		{"after a gap was filled", replication.Write{Entries: all[:400]}, 600},
		{"after a truncation", replication.Write{Truncate: true, Above: 250}, 250},
		{"after a trim", replication.Write{Below: 241}, 10},
		{"after a trim within a pack", replication.Write{Below: 244}, 7},
	} {
		step.write.Stream = 1
		writeSoon(t, s, step.write)
		wantSize(t, s, step.entries, step.name)
	}
	if err := s.Drop(1); err != nil {
		t.Fatal(err)
	}
	wantSize(t, s, 0, "after a drop")
}

// Rare large entries that compress much better or worse than the others must not mislead the samples.
func TestSeekSizeOfMixedEntries(t *testing.T) {
	for _, largeAreRandom := range []bool{false, true} {
		s, err := store.Open(store.Config{Dir: "data", FS: vfs.NewMem()})
		if err != nil {
			t.Fatal(err)
		}
		log, random := storetest.Log{Term: 1}, rand.New(rand.NewPCG(1, 2))
		noise := []uint64{0} // the random bytes up to each entry
		for range 2000 {
			size, entries, added := 4000, log.Sized, 0
			if random.IntN(20) == 0 {
				size = 80_000
			}
			if size > 4000 == largeAreRandom {
				entries, added = log.Noise, size
			}
			writeSoon(t, s, replication.Write{Stream: 1, Entries: entries(1, size)})
			noise = append(noise, noise[len(noise)-1]+uint64(added))
		}
		for _, limit := range []uint64{1_000_000, 3_000_000, 6_000_000} {
			first, err := s.SeekSize(1, 1, 2000, limit)
			if kept := noise[2000] - noise[max(first, 1)-1]; err != nil || kept < limit*90/100 || kept > limit*110/100 {
				t.Errorf("%d random bytes are kept for a limit of %d: %v", kept, limit, err)
			}
		}
		closeStore(t, s)
	}
}

// Hidden entries count for no quota, even if they share a pack with others.
func TestSizeOfPart(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, fs vfs.FS) {
		s := open(t, fs)
		defer closeStore(t, s)
		writeSoon(t, s, replication.Write{Stream: 1, State: &replication.State{First: 1}, Entries: (&storetest.Log{Term: 1}).Noise(600, 1000)})
		for _, c := range []struct{ from, to, least, most uint64 }{{244, 600, 355, 375}, {598, 600, 2, 4}, {601, 700, 0, 0}, {100, 400, 260, 320}} {
			got, err := s.SizeOf(1, replication.EntryID(c.from), replication.EntryID(c.to))
			if err != nil || got < c.least*1000 || got > c.most*1000 {
				t.Errorf("entries %d to %d take %d bytes: %v", c.from, c.to, got, err)
			}
		}
	})
}

// A crash leaves hidden entries below the first one. The store must not take them for deleted.
func TestEraseBelowFirstAfterStart(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, fs vfs.FS) {
		s := open(t, fs)
		writeSoon(t, s, replication.Write{Stream: 1, State: &replication.State{First: 91}, Entries: (&storetest.Log{Term: 1}).Noise(100, 1000)})
		closeStore(t, s)
		s = open(t, fs)
		defer closeStore(t, s)
		if _, _, err := s.Load(1); err != nil {
			t.Fatal(err)
		}
		writeSoon(t, s, replication.Write{Stream: 1, Below: 91})
		wantSize(t, s, 10, "after the erasure")
	})
}
