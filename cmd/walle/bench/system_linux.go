package bench

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// pause sleeps. It does not use Go's timers: they may be a millisecond late in an idle
// process, and an open loop would count that as latency of the cluster.
func pause(d time.Duration) {
	left := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&left, nil) // if it returns early, the caller pauses again
}

// writtenToDisk returns how many bytes the block device that holds dir has received; 0 if that is not known.
func writtenToDisk(dir string) uint64 {
	const sectorsWritten, sectorBytes = 6, 512 // a field of the device's statistics, and its unit
	var info unix.Stat_t
	if unix.Stat(dir, &info) != nil {
		return 0
	}
	stat, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(info.Dev), unix.Minor(info.Dev)))
	fields := strings.Fields(string(stat))
	if len(fields) <= sectorsWritten {
		return 0
	}
	sectors, _ := strconv.ParseUint(fields[sectorsWritten], 10, 64)
	return sectors * sectorBytes
}

// mountDisk mounts a tmpfs of the given size at dir. It needs root.
func mountDisk(dir string, bytes int64) (unmount func() error, err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	return func() error { return unix.Unmount(dir, 0) }, unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=700", bytes))
}
