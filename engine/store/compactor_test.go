package store

import (
	"errors"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// sharedTable returns a store with one entry each of streams 1 to 3 in one table.
func sharedTable(t *testing.T) *Store {
	t.Helper()
	s := mustOpen(t, vfs.NewMem())
	for stream := range replication.StreamID(3) {
		e := replication.Entry{ID: 1, Term: 1, Data: []byte("data")}
		e.Seal(0)
		if _, err := s.Apply([]replication.Write{{Stream: stream + 1, Entries: []replication.Entry{e}}}, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	return s
}

func (c *compactor) awaitIdle() {
	for busy := true; busy; runtime.Gosched() {
		c.mu.Lock()
		busy = len(c.spans) > 0
		c.mu.Unlock()
	}
}

// What a cut leaves of a table refers to all its values. It must be compacted even if nothing lies above it.
func TestCompactParts(t *testing.T) {
	s := sharedTable(t)
	defer mustClose(t, s)
	if err := errors.Join(s.Compact(), s.files.excise(entriesUpTo(2, format.LastEntryID))); err != nil || s.Metrics().NumVirtual() != 2 {
		t.Fatalf("%d parts: %v", s.Metrics().NumVirtual(), err)
	}
	if err := s.reclaimer.compactParts(); err != nil {
		t.Fatal(err)
	}
	s.compactor.awaitIdle()
	if parts := s.Metrics().NumVirtual(); parts != 0 {
		t.Errorf("%d parts are left", parts)
	}
	for _, stream := range []replication.StreamID{1, 3} {
		if read := s.Read(replication.Read{Stream: stream, From: 1, To: 1}); read.Err != nil {
			t.Errorf("stream %d: %v", stream, read.Err)
		}
	}
}

// Pebble panics if it may start a compaction that was cancelled while it waited.
func TestCloseWhileCompactorWaits(t *testing.T) {
	s := sharedTable(t)
	scan := s.Scan(node.ScanRequest{Stream: 1, To: 1})
	s.scheduler.failed()
	s.compactor.add(allEntries)
	closed := make(chan error)
	go func() { closed <- s.Close() }()
	for s.enter() == nil {
		s.users.leave()
		runtime.Gosched()
	}
	s.scheduler.resume()
	s.compactor.awaitIdle()
	if err := errors.Join(scan.Close(), <-closed); err != nil {
		t.Error(err)
	}
}
