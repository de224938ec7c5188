//go:build !linux

package store

import "github.com/cockroachdb/pebble/v2/vfs"

// dropCached does nothing: only Linux can be asked to forget a file's content.
func dropCached(vfs.File) {}
