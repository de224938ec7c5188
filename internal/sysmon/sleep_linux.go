package sysmon

import (
	"syscall"
	"time"
)

const supported = true

func sleepInKernel(d time.Duration) {
	left := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&left, nil) // a signal may end it early
}
