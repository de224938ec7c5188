package store

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/replication"
)

// flushCommits makes one table with the commits of some streams.
func flushCommits(t *testing.T, s *Store, streams ...replication.StreamID) {
	t.Helper()
	for _, stream := range streams {
		if _, err := s.Apply([]replication.Write{{Stream: stream, Commit: 1}}, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

// A directory in which release 0.5 has stopped all writes must take them again after a start.
func TestStartCompactsStaircase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := mustOpen(t, fs)
		for stream := range replication.StreamID(2 * maxSublevels) {
			s.stalls.flushed.Store(false) // so that no write asks for a compaction
			flushCommits(t, s, stream+1, stream+2)
		}
		mustClose(t, s)

		s = mustOpen(t, fs)
		defer s.Close()
		defer time.AfterFunc(time.Minute, func() { s.failure.fail(errors.New("the write hangs")) }).Stop()
		synctest.Wait()
		if n := s.Metrics().Levels[0].Sublevels; n < maxSublevels {
			t.Fatalf("the staircase has only %d sublevels", n)
		}
		flushCommits(t, s, 1)
		if n := s.Metrics().Levels[0].Sublevels; n >= manySublevels {
			t.Errorf("%d sublevels are left", n)
		}
	})
}

// Streams that never share a flush must not leave a table each.
func TestScatteredCommitsAreCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, vfs.NewMem())
		defer mustClose(t, s)
		for stream := range replication.StreamID(manySmallTables * 3 / 2) {
			flushCommits(t, s, stream+1)
		}
		if n := s.Metrics().Total().TablesCount; n > manySmallTables {
			t.Errorf("%d tables are left", n)
		}
	})
}

// A write that waits for level 0 must go on soon after compactions work again, however long they have failed.
func TestWriteResumesAfterFailedCompactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		s, err := Open(Config{Dir: "data", FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt && failing.Load() {
				return errorfs.ErrInjected
			}
			return nil
		}))})
		if err != nil {
			t.Fatal(err)
		}
		defer mustClose(t, s)
		s.scheduler.hold(true)
		for stream := range replication.StreamID(maxSublevels + 1) {
			s.stalls.flushed.Store(false) // so that no write waits yet
			flushCommits(t, s, stream+1, stream+2)
		}
		failing.Store(true)
		s.scheduler.hold(false)
		level0{s}.compactIfDeep()
		time.Sleep(5 * time.Minute) // the pauses reach their full length

		const lastError = 3 * stallRetry / 2
		time.AfterFunc(lastError, func() { failing.Store(false) })
		began := time.Now()
		if _, err := s.Apply([]replication.Write{{Stream: 1, Commit: 2}}, false); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited < lastError || waited > lastError+stallRetry {
			t.Errorf("the errors have ended after %v of simulated time, and the write has waited for %v", lastError, waited)
		}
	})
}
