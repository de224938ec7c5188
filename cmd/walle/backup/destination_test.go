package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/server"
)

// A run must not start anew where a volume is missing, whatever is left there, unless the operator follows the hint.
func TestMissingVolume(t *testing.T) {
	t.Parallel()
	n, mountPoint := startNode(t), filepath.Join(t.TempDir(), "it's mounted")
	dir := filepath.Join(mountPoint, "walle")
	n.backup(dir)

	second := t.TempDir() // an old, empty directory is no missing volume
	must(t, os.Chtimes(second, time.Time{}, time.Now().Add(-day)))
	n.backup(second)

	must(t, os.Rename(mountPoint, mountPoint+".unplugged"))
	wantSays(t, n.fails(Command("test"), dir), "--start-anew")
	if _, err := os.Stat(mountPoint); err == nil {
		t.Error("the refused run has made a directory")
	}
	must(t, os.MkdirAll(dir, 0o700))
	must(t, os.WriteFile(filepath.Join(dir, "NOT_MOUNTED"), nil, 0o600))
	wantSays(t, n.fails(Command("test"), dir+"/"), "--start-anew")
	n.backup(dir, "--start-anew")
	n.backup(dir)
}

// Backups must go on while the cluster cannot record directories yet.
func TestBackupBeforeVersion14(t *testing.T) {
	t.Parallel()
	n := startNodeWith(t, server.Config{Data: t.TempDir(), MaxClusterVersion: state.Version13})
	n.backup(t.TempDir())
	n.want("SELECT as_of IS NOT NULL, directories IS NULL FROM walle.last_backup", "t t")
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
