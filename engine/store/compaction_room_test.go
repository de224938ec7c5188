package store

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/replication"
)

// A compaction must leave as much free as it has written, but need not leave more than half of the reserve.
func TestCompactionLeavesRoom(t *testing.T) {
	for _, test := range []struct{ free, fits uint64 }{{64_000, 60_800}, {6400, 3200}, {1600, 800}, {150, 50}, {100, 0}} {
		r, written := compactionRoom{reserve: 6400}, uint64(0)
		for r.take(10, test.free-written) {
			written += 10
		}
		if written != test.fits {
			t.Errorf("with %d bytes free it writes %d, want %d", test.free, written, test.fits)
		}
	}
}

// A large compaction must give up while half of the free space is left, whatever ends beside it.
func TestCountOfLargeCompaction(t *testing.T) {
	const reserve, step = 1 << 30, 1 << 20
	for _, other := range []error{nil, pebble.ErrCancelledCompaction, syscall.ENOSPC} {
		r := &compactionRoom{reserve: reserve, log: slog.New(slog.DiscardHandler), scheduler: new(scheduler)}
		r.began()
		free := uint64(reserve / 2)
		for ; r.take(step, free); free -= step {
			r.began()
			r.ended(other)
		}
		if free < reserve/4 {
			t.Errorf("beside compactions that end with %v, %d MiB are left", other, free>>20)
		}
	}
}

// A write that does not fit must leave the room to a small compaction, and be tried again only with room for it.
func TestRefusedWriteTakesNoRoom(t *testing.T) {
	const reserve, free = 1 << 30, 100 << 20
	r := &compactionRoom{reserve: reserve, log: slog.New(slog.DiscardHandler), scheduler: new(scheduler)}
	r.began()
	r.began()
	if large, small := r.take(free, free), r.take(1<<10, free); large || !small {
		t.Errorf("the large write fits: %v, the small one: %v", large, small)
	}
	r.ended(nil)
	r.ended(syscall.ENOSPC)
	if r.grown(2*free) || !r.grown(3*free) {
		t.Errorf("it waits for %d MiB", r.need>>20)
	}
}

// After compactions have overlapped for long, one that fails must not wait for as much room as all have written.
func TestCountOfOverlappingCompactions(t *testing.T) {
	const reserve = 1 << 30
	r := &compactionRoom{reserve: reserve, log: slog.New(slog.DiscardHandler), scheduler: new(scheduler)}
	r.began()
	for range 100 {
		r.began()
		r.take(reserve, 100*reserve)
		r.ended(nil)
	}
	r.ended(syscall.ENOSPC)
	if !r.grown(2 * reserve) {
		t.Errorf("it waits for %d MiB", r.need>>20)
	}
}

// A lack of room and its end must be logged once each, however many compactions fail or succeed.
func TestLackOfRoomIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	r := compactionRoom{reserve: 6400, log: slog.New(slog.NewTextHandler(&log, nil)), scheduler: new(scheduler)}
	compact := func(result error) {
		r.began()
		r.ended(result)
	}
	for range 3 {
		r.release()
		compact(syscall.ENOSPC)
		r.yield()
		compact(nil) // a smaller one
	}
	r.release()
	compact(nil)
	compact(nil)
	if lines := strings.Count(log.String(), "\n"); lines != 2 {
		t.Errorf("%d lines in the log:\n%s", lines, &log)
	}
}

// While compactions have room, writes must not leave them behind without a limit.
func TestWritesWaitForCompactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, vfs.NewMem())
		defer mustClose(t, s)
		s.scheduler.hold(true)
		time.AfterFunc(time.Hour, func() { s.scheduler.hold(false) })
		for id := range replication.EntryID(maxSublevels + 1) {
			entries := []replication.Entry{{ID: 1 + id}}
			if _, err := s.Apply([]replication.Write{{Stream: 1, Entries: entries}, {Stream: 2, Entries: entries}}, false); err != nil {
				t.Fatal(err)
			}
			if waited := s.Stalled() > 0; waited != (id == maxSublevels) {
				t.Fatalf("after %d flushes, writes have waited for %v", id, s.Stalled())
			}
			s.closePacks(t)
			if err := s.flush(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// That holds while compactions fail for another reason than room, but it must not keep the store from closing.
func TestCloseEndsWaitForCompactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, vfs.NewMem())
		write := func(id replication.EntryID) error {
			s.scheduler.failed()
			entries := []replication.Entry{{ID: id}}
			_, err := s.Apply([]replication.Write{{Stream: 1, Entries: entries}, {Stream: 2, Entries: entries}}, false)
			return err
		}
		for id := range replication.EntryID(maxSublevels) {
			if err := write(1 + id); err != nil {
				t.Fatal(err)
			}
			s.closePacks(t)
			if err := s.flush(); err != nil {
				t.Fatal(err)
			}
		}
		written := make(chan error, 1)
		go func() { written <- write(1 + maxSublevels) }()
		time.Sleep(time.Second)
		mustClose(t, s)
		if err, waited := <-written, s.Stalled(); err != nil || waited < time.Second || waited > 2*time.Second {
			t.Errorf("the write has waited for %v of simulated time, want a second: %v", waited, err)
		}
	})
}

// A small compaction that succeeds in the pause after a large one says nothing about the room for that one. Writes
// would wait for the large one until the pause is over.
func TestRoomLacksUntilPauseEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := compactionRoom{reserve: 6400, log: slog.New(slog.DiscardHandler), scheduler: new(scheduler)}
		r.began()
		r.ended(syscall.ENOSPC)
		r.release()
		r.began()
		r.ended(nil)
		if !r.lacking() {
			t.Error("there is room during the pause")
		}
		time.Sleep(minFailurePause)
		if r.lacking() {
			t.Error("there is no room after the pause")
		}
	})
}
