//go:build unix

package server

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// CheckOwner returns an error if root is about to write into the data directory of another user. The node could not
// open the new files afterwards. Other errors of the directory are reported when it is opened.
func CheckOwner(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	// Check the owner of the database, which the node has created. The directory itself may be a volume with any
	// owner.
	owner, err := ownerOf(filepath.Join(dir, "db"))
	if err != nil || owner == 0 {
		return nil
	}
	if mine, err := ownerOfNewFile(dir); err != nil || mine == owner { // some file systems give all files one owner
		return nil
	}
	name := "#" + strconv.Itoa(owner)
	if u, err := user.LookupId(strconv.Itoa(owner)); err == nil {
		name = u.Username
	}
	return fmt.Errorf("data directory %s belongs to user %s, who could not open files that root writes there. "+
		"Run the command as that user: sudo -u '%[2]s' walle …. If the node is to run as root: chown -R root %[1]s", dir, name)
}

func ownerOf(path string) (uid int, err error) {
	var stat syscall.Stat_t
	err = syscall.Stat(path, &stat)
	return int(stat.Uid), err
}

func ownerOfNewFile(dir string) (uid int, err error) {
	file, err := os.CreateTemp(dir, "owner")
	if err != nil {
		return 0, err
	}
	uid, err = ownerOf(file.Name())
	return uid, errors.Join(err, file.Close(), os.Remove(file.Name()))
}
