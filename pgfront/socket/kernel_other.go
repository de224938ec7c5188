//go:build !linux

package socket

func capUnsent(uintptr, int) {}

func kernelBytes(uintptr) int64 { return 0 }
