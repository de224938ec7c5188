//go:build !linux

package sector

import "github.com/cockroachdb/pebble/v2/vfs"

// dropCached does nothing: only Linux can be asked to forget a file's content.
func dropCached(vfs.File) {}
