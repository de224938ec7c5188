package interrupt

import (
	"os"
	"strconv"
	"syscall"
)

// markThreads sends the marker to one thread after the other, and calls await with the result each time.
func markThreads(await func(error)) {
	threads, _ := os.ReadDir("/proc/self/task") // a chroot may lack it
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		await(syscall.Tgkill(os.Getpid(), id, marker))
	}
}
