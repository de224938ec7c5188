package prefetch

import "unsafe"

// lines prefetches the cache lines of size bytes at p.
//
//go:noescape
func lines(p unsafe.Pointer, size uintptr)
