package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A run must not start anew on the mount point of a missing volume, unless the operator follows the hint.
func TestMissingVolume(t *testing.T) {
	t.Parallel()
	n, mountPoint := startNode(t), t.TempDir()
	n.backup(t.TempDir())
	must(t, os.Chtimes(mountPoint, time.Time{}, time.Now().Add(-day)))
	below := filepath.Join(mountPoint, "backups", "walle")
	for _, dir := range []string{mountPoint, below} {
		wantSays(t, n.fails(Command("test"), dir), "touch "+mountPoint)
	}
	must(t, os.Chtimes(mountPoint, time.Time{}, time.Now()))
	n.backup(below)
}

// --prune alone must keep the last copy of a dropped stream, and must still make the backup.
func TestPruneNeedsKeep(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("dropped", 3)
	n.backup(dir)
	n.exec("DROP STREAM dropped")
	n.fill("new", 2)
	wantSays(t, n.fails(Command("test"), dir, "--prune"), "--prune needs --keep")
	target := startNode(t)
	target.restore(dir, "--stream", "dropped", "--stream", "new")
	target.wantStreams("dropped 1-3, new 1-2")
}
