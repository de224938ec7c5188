package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// keepAccess sets the permissions of temp, which is about to replace the file at path. temp gets that file's owner and
// group, and stays readable by the group if that file was. Otherwise a renewal by root would leave a key that the node
// cannot read. For the same reason, a new file that root creates gets the directory's owner.
func keepAccess(temp *os.File, path string, mode fs.FileMode) error {
	model, err := os.Stat(path)
	switch {
	case err == nil:
		mode |= model.Mode() & 0o040
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case os.Geteuid() != 0:
		return temp.Chmod(mode)
	default:
		if model, err = os.Stat(filepath.Dir(path)); err != nil {
			return err
		}
	}
	if err := chownLike(temp, model, mode); err != nil {
		return fmt.Errorf("cannot keep the owner of %s; run the command as its owner, or as root: %w", path, err)
	}
	return temp.Chmod(mode)
}

// chownLike gives file the owner and group of model. It ignores a failure if that owner and group can read the file
// anyway.
func chownLike(file *os.File, model fs.FileInfo, mode fs.FileMode) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	have, want := info.Sys().(*syscall.Stat_t), model.Sys().(*syscall.Stat_t)
	err = file.Chown(int(want.Uid), int(want.Gid))
	if mode&0o004 != 0 || have.Uid == want.Uid && (have.Gid == want.Gid || mode&0o040 == 0) {
		return nil
	}
	return err
}
