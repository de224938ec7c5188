//go:build !linux

package directio

import "github.com/cockroachdb/pebble/v2/vfs"

// Enable reports that direct I/O is not available.
func Enable(vfs.File) bool { return false }

// Disable does nothing.
func Disable(vfs.File) error { return nil }
