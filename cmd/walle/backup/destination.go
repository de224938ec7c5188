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

// checkDestination rejects a bucket name that lacks s3://, which would otherwise become a local directory.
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

// checkVolume keeps a run from starting a new history in a directory whose volume is not mounted. Nothing on the disk
// shows that reliably, so the cluster remembers the directories of its backups. checkVolume returns the path to
// record, or "" if there is none.
func checkVolume(ctx context.Context, c *cluster, name string, startAnew bool) (directory string, _ error) {
	if strings.Contains(name, "://") {
		return "", nil
	}
	directory, err := filepath.Abs(name) // a symbolic link may lead into the missing volume, so it is not resolved
	if err != nil {
		return "", err
	}
	var known []string // nil until the cluster has Version14; an older node lacks the column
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

// mayHaveBackup reports whether a directory may contain a backup. It is also true for an unreadable directory, because
// opening the directory later reports the error.
func mayHaveBackup(directory string) bool {
	return slices.ContainsFunc([]string{formatName, recordsPrefix}, func(name string) bool {
		_, err := os.Stat(filepath.Join(directory, name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}
