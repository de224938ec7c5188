package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// explainDenied adds the process's user and the file's owner to a permission error. In a container, the process seldom
// runs as the user who created the mounted directory.
func explainDenied(err error) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, syscall.EACCES) {
		return err
	}
	// If the file does not exist or cannot be looked at, a directory above it is in the way.
	for path := denied.Path; ; path = filepath.Dir(path) {
		if info, failure := os.Stat(path); failure == nil {
			owner := int(info.Sys().(*syscall.Stat_t).Uid)
			return fmt.Errorf("%w\nThis process runs as user %s, and %s belongs to user %s, with mode %04o. "+
				"Change its owner or mode, or run as another user (in a container: --user)",
				err, userText(os.Geteuid()), path, userText(owner), info.Mode().Perm())
		}
		if path == filepath.Dir(path) {
			return err
		}
	}
}

// userText returns the id of a user, with the name if it has one.
func userText(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return fmt.Sprintf("%d (%s)", id, u.Username)
	}
	return strconv.Itoa(id)
}
