package client

import (
	"syscall"
	"time"
	"unsafe"
)

// readClock reads a monotonic clock that, unlike Go's, keeps running while the machine is suspended.
func readClock() time.Duration {
	const clockBoottime = 7
	var t syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&t)), 0)
	if errno != 0 {
		panic("walle: cannot read CLOCK_BOOTTIME: " + errno.Error())
	}
	return time.Duration(t.Nano())
}
