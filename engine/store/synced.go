package store

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"strings"
	"sync"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Nothing in a file can prove that its own end was synced: the damage may take the proof with it. So a small file
// beside Pebble's says how far the manifest, the log and the journal were synced. It has a slot for each:
//
//	0        8      16         20
//	| number | size | checksum |
//
// A slot is overwritten in place, which needs no space, and only after the sync that it reports. So it never claims
// too much, whenever the node crashes. A slot that is torn or missing, or names an older file, claims nothing: earlier
// releases do not write it.
const (
	syncedName = "SYNCED"
	slotBytes  = 20
)

// slot is the offset of a slot.
type slot int64

const (
	manifestSlot slot = 0
	logSlot      slot = slotBytes
	journalSlot  slot = 2 * slotBytes // its number is that of the journal, and its size counts records
)

// syncedEnd says that the first size bytes of the manifest or log with this number are durable, as is its name.
type syncedEnd struct {
	number uint64
	size   int64
}

// of returns how many bytes of a file are known to be durable.
func (e syncedEnd) of(number uint64) int64 {
	if number != e.number {
		return 0
	}
	return e.size
}

func (e syncedEnd) encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, e.number)
	b = binary.LittleEndian.AppendUint64(b, uint64(e.size))
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeSyncedEnd returns the zero value if the slot is not whole.
func decodeSyncedEnd(b []byte) syncedEnd {
	if binary.LittleEndian.Uint32(b[16:]) != crc32.Checksum(b[:16], castagnoli) {
		return syncedEnd{}
	}
	return syncedEnd{number: binary.LittleEndian.Uint64(b), size: int64(binary.LittleEndian.Uint64(b[8:]))}
}

// readSyncedEnd reads a slot of the database in dir.
func readSyncedEnd(fs vfs.FS, dir string, at slot) (syncedEnd, error) {
	var b [journalSlot + slotBytes]byte
	err := checkFile(fs, fs.PathJoin(dir, syncedName), func(r io.Reader) error {
		content, err := io.ReadAll(io.LimitReader(r, int64(len(b))))
		copy(b[:], content)
		return err
	})
	if oserror.IsNotExist(err) {
		err = nil
	}
	return decodeSyncedEnd(b[at:]), err
}

// syncedFile writes the slots.
type syncedFile struct {
	fs   vfs.FS
	path string

	mu   sync.Mutex // guards file
	file vfs.File   // opened by the first write, which happens while Pebble opens the database
}

// write returns once the slot is durable.
func (f *syncedFile) write(at slot, end syncedEnd) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		file, err := f.fs.OpenReadWrite(f.path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		f.file = file
	}
	if _, err := f.file.WriteAt(end.encode(), int64(at)); err != nil {
		return err
	}
	return f.file.SyncData()
}

func (f *syncedFile) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

// manifestFS writes the manifest's slot before Pebble learns that a record is durable, and so before it deletes the
// logs and tables that the record makes obsolete. Pebble changes its manifest and marker from one goroutine at a time.
type manifestFS struct {
	vfs.FS // makes a marker durable when it creates it: see markerFS
	synced *syncedFile
	newest *manifestFile

	sealJournal func() error // called before each write of the manifest, which may commit a flush (S2)
}

// manifestCategory is how Pebble marks its manifests.
const manifestCategory vfs.DiskWriteCategory = "pebble-manifest"

func (fs *manifestFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	switch {
	case err != nil:
		return nil, err
	case c == manifestCategory:
		fs.newest = &manifestFile{File: file, fs: fs, end: syncedEnd{number: fileNumber(name)}}
		return fs.newest, nil
	case strings.HasPrefix(fs.PathBase(name), "marker.manifest."): // Pebble has synced the manifest that it names
		fs.newest.current = true
		if err := fs.synced.write(manifestSlot, fs.newest.end); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
	return file, nil
}

func (fs *manifestFS) Unwrap() vfs.FS { return fs.FS }

// manifestFile is a manifest that is being written.
type manifestFile struct {
	vfs.File
	fs      *manifestFS
	end     syncedEnd // once the written data are synced
	current bool      // the marker names it; until then a crash leaves the previous manifest in force
}

func (f *manifestFile) Write(p []byte) (int, error) {
	if err := f.fs.sealJournal(); err != nil {
		return 0, err
	}
	n, err := f.File.Write(p)
	f.end.size += int64(n)
	return n, err
}

func (f *manifestFile) Sync() error {
	if err := f.File.Sync(); err != nil || !f.current {
		return err
	}
	return f.fs.synced.write(manifestSlot, f.end)
}
