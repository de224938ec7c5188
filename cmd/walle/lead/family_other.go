//go:build !linux

package lead

import "syscall"

// DieWithParent has an effect only on Linux.
func DieWithParent(*syscall.SysProcAttr) {}

func adoptOrphans() {}

func descendants(int, []int) []process { return nil }
