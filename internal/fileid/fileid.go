// Package fileid tells a file from its copies, by what the operating system knows of it.
//
// To test it: go test ./internal/fileid
package fileid

// ID identifies a file. A field is empty if the system cannot tell.
type ID struct {
	// Inode identifies the file within its file system. It survives a rename and a reboot, but a snapshot of the
	// file system has the same value.
	Inode string
	// Volume identifies the file system until the machine reboots or the disk is detached. A snapshot has a
	// different value.
	Volume string
}
