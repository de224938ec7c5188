//go:build !linux

package journal

import "github.com/cockroachdb/pebble/v2/vfs"

// bypassCache does nothing: only Linux tells what direct I/O requires.
func bypassCache(vfs.File) {}
