package store

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble promises nothing about DebugCurrentVersion. This test fails if an upgrade changes what layoutOf and level0 assume.
func TestPebbleVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := mustOpen(t, fs)
		defer mustClose(t, s)
		flushCommits(t, s, 1)
		flushCommits(t, s, 1)
		version := s.db.DebugCurrentVersion()
		if s.db.DebugCurrentVersion() != version {
			t.Fatal("an unchanged version has another address")
		}
		if got, want := len(version.L0SublevelFiles), int(s.Metrics().Levels[0].Sublevels); got != want || got < 2 {
			t.Fatalf("the version has %d sublevels, and the metrics %d", got, want)
		}

		all := noKeys
		all.End = allEntries.End
		pinned, err := s.files.layoutOf(all)
		if err != nil {
			t.Fatal(err)
		}
		existing := func() (n int) {
			synctest.Wait()
			for _, table := range pinned.tables {
				if _, err := fs.Stat(table.path); err == nil {
					n++
				}
			}
			return n
		}
		if err := s.db.Compact(t.Context(), all.Start, all.End, false); err != nil {
			t.Error(err)
		}
		if s.db.DebugCurrentVersion() == version || len(version.L0SublevelFiles) < 2 {
			t.Error("a compaction has changed the version in place")
		}
		if existing() != len(pinned.tables) {
			t.Error("an iterator does not keep the files of its version")
		}
		pinned.close()
		if existing() == len(pinned.tables) {
			t.Error("the files stay after the iterator is closed")
		}
	})
}
