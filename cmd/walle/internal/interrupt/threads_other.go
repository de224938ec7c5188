//go:build !linux

package interrupt

// markThreads has an effect only on Linux.
func markThreads(func(error)) {}
