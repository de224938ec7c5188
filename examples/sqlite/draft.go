package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"
)

const pageSize = 4096

// A draft is the database file as one connection sees it: the pages that the connection has written, in memory, on top
// of the cache. It implements vfs.File.
type draft struct {
	base  io.ReaderAt
	size  int64            // in bytes
	pages map[int64][]byte // by offset
}

// ReadAt reads a page or a part of one.
func (d *draft) ReadAt(p []byte, offset int64) (int, error) {
	if offset >= d.size {
		return 0, io.EOF
	}
	if page, ok := d.pages[offset-offset%pageSize]; ok {
		return copy(p, page[offset%pageSize:]), nil
	}
	return d.base.ReadAt(p, offset)
}

func (d *draft) WriteAt(p []byte, offset int64) (int, error) {
	if len(p) != pageSize || offset%pageSize != 0 {
		return 0, fmt.Errorf("the page size must be %d", pageSize)
	}
	// These bytes of the header select WAL mode, in which no later connection could open the database.
	if offset == 0 && (p[18] != 1 || p[19] != 1) {
		return 0, errors.New("WAL mode is not supported")
	}
	d.pages[offset] = bytes.Clone(p)
	d.size = max(d.size, offset+pageSize)
	return len(p), nil
}

func (d *draft) Truncate(size int64) error {
	maps.DeleteFunc(d.pages, func(offset int64, _ []byte) bool { return offset >= size })
	d.size = size
	return nil
}

func (d *draft) Size() (int64, error) { return d.size, nil }

// A draft has one user, and does not outlive it: there is nothing to lock or sync.

func (*draft) Close() error                                    { return nil }
func (*draft) Sync(vfs.SyncFlag) error                         { return nil }
func (*draft) Lock(vfs.LockLevel) error                        { return nil }
func (*draft) Unlock(vfs.LockLevel) error                      { return nil }
func (*draft) CheckReservedLock() (bool, error)                { return false, nil }
func (*draft) SectorSize() int                                 { return pageSize }
func (*draft) DeviceCharacteristics() vfs.DeviceCharacteristic { return vfs.IOCAP_POWERSAFE_OVERWRITE }

// encode returns the draft's changes as a command for the log:
//
//	| file size: 8 bytes | offset: 8 bytes | page | offset | page | …
func (d *draft) encode() []byte {
	command := make([]byte, 0, 8+len(d.pages)*(8+pageSize))
	command = binary.BigEndian.AppendUint64(command, uint64(d.size))
	for _, offset := range slices.Sorted(maps.Keys(d.pages)) {
		command = binary.BigEndian.AppendUint64(command, uint64(offset))
		command = append(command, d.pages[offset]...)
	}
	return command
}

func decodeDraft(command []byte) (*draft, error) {
	if len(command)%(8+pageSize) != 8 {
		return nil, fmt.Errorf("a command of %d bytes is not an SQLite transaction", len(command))
	}
	d := &draft{size: int64(binary.BigEndian.Uint64(command)), pages: map[int64][]byte{}}
	for record := range slices.Chunk(command[8:], 8+pageSize) {
		d.pages[int64(binary.BigEndian.Uint64(record))] = record[8:]
	}
	return d, nil
}

// writeTo applies the draft's changes to a file.
func (d *draft) writeTo(file *os.File) error {
	for offset, page := range d.pages {
		if _, err := file.WriteAt(page, offset); err != nil {
			return err
		}
	}
	return file.Truncate(d.size)
}

// draftVFS is a file system with one file, the draft.
type draftVFS struct{ draft *draft }

func (v draftVFS) Open(name string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	switch name {
	case "main":
		return v.draft, flags | vfs.OPEN_MEMORY, nil // SQLite then keeps its rollback journal in memory
	case "":
		return vfs.Find("os").Open("", flags) // a temporary file, as for a large sort
	}
	return nil, flags, sqlite3.CANTOPEN
}

func (draftVFS) Delete(string, bool) error                   { return sqlite3.IOERR_DELETE_NOENT }
func (draftVFS) Access(string, vfs.AccessFlag) (bool, error) { return false, nil }
func (draftVFS) FullPathname(name string) (string, error)    { return name, nil }
