package store

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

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

// A lack of room and its end must be logged once each, however many compactions fail or succeed.
func TestLackOfRoomIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	r := compactionRoom{reserve: 6400, log: slog.New(slog.NewTextHandler(&log, nil)), scheduler: new(scheduler)}
	for range 3 {
		r.release()
		r.ended(syscall.ENOSPC)
		r.yield()
		r.ended(nil) // a smaller one
	}
	r.release()
	r.ended(nil)
	r.ended(nil)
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
