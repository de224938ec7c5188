//go:build !linux

package lead

import "syscall"

func dieWithParent(*syscall.SysProcAttr) {}

func adoptOrphans() {}

func descendants(int, []int) []process { return nil }
