//go:build !linux

package lead

import "syscall"

// dieWithParent has an effect only on Linux.
func dieWithParent(*syscall.SysProcAttr) {}

func adoptOrphans() {}

func descendants(int, []int) []process { return nil }
