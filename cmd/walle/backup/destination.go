package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/catalog/state"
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

// checkVolume keeps a run from beginning a new history where a volume is missing. Nothing on the disk shows that reliably,
// so the cluster remembers its backups' directories. The result is the path to record, or "" if there is none.
func checkVolume(ctx context.Context, c *cluster, name string, startAnew bool) (directory string, _ error) {
	if strings.Contains(name, "://") {
		return "", nil
	}
	directory, err := filepath.Abs(name) // a symbolic link may lead into the missing volume, so it is not resolved
	if err != nil {
		return "", err
	}
	var known []string // nil until the cluster has Version14; a node that cannot have it lacks the column
	if err := c.QueryRow(ctx, "SELECT directories FROM walle.last_backup").Scan(&known); err != nil && !hasCode(err, undefinedColumn) {
		return "", err
	}
	if known == nil || len(directory) > state.BackupPathMax || !utf8.ValidString(directory) {
		return "", nil
	}
	if startAnew || !slices.Contains(known, directory) || mayHaveBackup(directory) {
		return directory, nil
	}
	return "", fmt.Errorf("%s has no backup, although the cluster has been backed up there. If a volume is missing, mount it. "+
		"To begin a new backup there, run the command once with --start-anew", shown(directory))
}

// mayHaveBackup is true for a directory that cannot be read, since opening it reports that.
func mayHaveBackup(directory string) bool {
	return slices.ContainsFunc([]string{formatName, recordsPrefix}, func(name string) bool {
		_, err := os.Stat(filepath.Join(directory, name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}
