package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// checkDestination keeps a bucket without its s3:// from becoming a directory on this machine.
func checkDestination(name, endpoint string) error {
	if strings.Contains(name, "://") || (endpoint == "" && !strings.HasPrefix(strings.ToLower(name), "s3:")) {
		return nil
	}
	path := name
	if !filepath.IsAbs(name) && !strings.HasPrefix(name, ".") {
		path = "./" + name
	}
	return fmt.Errorf("%s is a directory on this machine. For a store, write s3://BUCKET/PREFIX; "+
		"for the directory, %s without --endpoint", name, path)
}

// checkMounted keeps a run from starting a new history on the mount point of a missing volume. Such a directory is
// empty, and older than the cluster's last backup. One that was just made for a new history is younger.
func checkMounted(ctx context.Context, c *cluster, name string) error {
	if strings.Contains(name, "://") {
		return nil
	}
	dir, changed, ok := emptyAncestor(name)
	if !ok {
		return nil
	}
	var last *time.Time
	err := c.QueryRow(ctx, "SELECT as_of FROM walle.last_backup").Scan(&last)
	if err != nil {
		return err
	}
	if last == nil || !changed.Add(clockSkew).Before(*last) || last.After(time.Now().Add(clockSkew)) {
		return nil
	}
	return fmt.Errorf("%s is empty, although the cluster was backed up at %s. If a volume belongs there, mount it. "+
		"To begin a new backup there, first run: touch %[1]s", shown(dir), timeText(*last))
}

// emptyAncestor returns the last directory of a path that exists, and when it has last changed. ok means that it is empty.
func emptyAncestor(path string) (dir string, changed time.Time, ok bool) {
	dir = filepath.Clean(path)
	f, err := os.Open(dir)
	if errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return emptyAncestor(filepath.Dir(dir))
	}
	if err != nil { // opening the destination reports it
		return dir, changed, false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return dir, changed, false
	}
	_, err = f.Readdirnames(1)
	return dir, info.ModTime(), err == io.EOF
}
