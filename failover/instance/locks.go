package instance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/walle-log/walle/internal/atomicfile"
)

// A power failure leaves PostgreSQL's lock files behind: postmaster.pid, and one beside each socket. Each begins with a process
// id and the data directory. PostgreSQL replaces a file whose process is gone, but refuses to start if the file is empty, or
// if any process or thread of the same user has that id. That is likely, since each boot hands out nearly the same ids.

// lockWriteTime is far more than a starting server needs between creating a lock file and filling it.
const lockWriteTime = 5 * time.Second

// noProcess is above every process id of Linux.
const noProcess = 1 << 30

// releaseStaleLocks releases the lock files that PostgreSQL would respect, although no server has them. sockets is a value of
// unix_socket_directories.
func (in *Instance) releaseStaleLocks(sockets string) (err error) {
	socketLock := in.socket(in.Port) + ".lock"
	paths := []string{in.path("postmaster.pid"), socketLock}
	for dir := range strings.SplitSeq(sockets, ",") {
		if dir = strings.Trim(dir, ` "`); filepath.IsAbs(dir) {
			paths = append(paths, filepath.Join(dir, filepath.Base(socketLock)))
		}
	}
	for _, path := range paths {
		err = errors.Join(err, releaseIfStale(path))
	}
	return err
}

// releaseIfStale releases a lock file that certainly belongs to no running server. If /proc cannot tell, the
// decision is left to PostgreSQL. In a complete file only the process id is replaced, because PostgreSQL needs the
// rest to find the backends of a killed server.
func releaseIfStale(path string) error {
	info, statErr := os.Stat(path)
	text, err := os.ReadFile(path)
	if statErr != nil || err != nil {
		return nil
	}
	lines := strings.Split(string(text), "\n")
	pid, err := strconv.Atoi(strings.TrimPrefix(lines[0], "-")) // negative in single-user mode
	if err != nil || len(lines) < 3 {
		if time.Since(info.ModTime()).Abs() < lockWriteTime {
			return nil
		}
		return remove(path)
	}
	// The directory may have been renamed under a running server.
	if serves, known := servesIn(pid, lines[1], filepath.Dir(path)); serves || !known {
		return nil
	}
	lines[0] = strconv.Itoa(noProcess)
	return atomicfile.Write(path, []byte(strings.Join(lines, "\n")), 0o600)
}

// servesIn reports whether process pid belongs to PostgreSQL, and has one of dirs as its working directory. known
// is false if the process is gone, or cannot be inspected.
func servesIn(pid int, dirs ...string) (serves, known bool) {
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	if string(name) != "postgres\n" && string(name) != "postmaster\n" {
		return false, err == nil
	}
	used, err := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
	for _, dir := range dirs {
		info, _ := os.Stat(dir)
		serves = serves || os.SameFile(used, info)
	}
	return serves, err == nil
}
