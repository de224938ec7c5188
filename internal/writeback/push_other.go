//go:build !linux

package writeback

import "os"

// push leaves the pages to the system, which cannot be asked to write a part of a file.
func (w *Writer) push() error { return nil }

// Start does nothing, because this system cannot be asked to start writing a file's pages.
func Start(*os.File) {}
