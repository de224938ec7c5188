// Package synced distinguishes damage at the end of a database's files from a write that a crash has torn.
//
// Nothing in a file can prove that its own end was synced, because the damage may destroy the proof too. So a small
// file beside Pebble's files records how far the manifest, the log and the journal were synced. It has a slot for
// each:
//
//	0        8      16         20
//	| number | size | checksum |
//
// A slot is overwritten in place, which needs no space, and only after the sync that it reports. So a slot never claims
// too much, whenever the node crashes. A slot claims nothing if it is torn or missing, or if it names an older file.
// The last case occurs after a run of an earlier release that does not write the slot.
//
// To test it: go test ./engine/store
package synced

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"sync"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	fileName  = "SYNCED"
	slotBytes = 20
)

// Slot is the offset of a slot.
type Slot int64

const (
	manifestSlot Slot = 0
	logSlot      Slot = slotBytes     // only release 0.3 and its upgrades have written it
	JournalSlot  Slot = 2 * slotBytes // its number is that of the journal, and its size counts records
)

// End says that the first Size bytes of the manifest or log with this Number are durable, and so is the file's name.
type End struct {
	Number uint64
	Size   int64
}

// Of returns how many bytes of a file are known to be durable.
func (e End) Of(number uint64) int64 {
	if number != e.Number {
		return 0
	}
	return e.Size
}

func (e End) encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, e.Number)
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Size))
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeEnd returns the zero value if the slot is not whole.
func decodeEnd(b []byte) End {
	if binary.LittleEndian.Uint32(b[16:]) != crc32.Checksum(b[:16], castagnoli) {
		return End{}
	}
	return End{Number: binary.LittleEndian.Uint64(b), Size: int64(binary.LittleEndian.Uint64(b[8:]))}
}

// ReadEnd reads a slot of the database in dir.
func ReadEnd(fs vfs.FS, dir string, at Slot) (End, error) {
	var b [JournalSlot + slotBytes]byte
	err := checkFile(fs, fs.PathJoin(dir, fileName), func(r io.Reader) error {
		content, err := io.ReadAll(io.LimitReader(r, int64(len(b))))
		copy(b[:], content)
		return err
	})
	if oserror.IsNotExist(err) {
		err = nil
	}
	return decodeEnd(b[at:]), err
}

// File writes the slots.
type File struct {
	fs   vfs.FS
	path string

	mu   sync.Mutex // guards file
	file vfs.File   // opened by the first write, which happens while Pebble opens the database
}

// NewFile returns the File of the database in dir.
func NewFile(fs vfs.FS, dir string) *File { return &File{fs: fs, path: fs.PathJoin(dir, fileName)} }

// Write returns once the slot is durable.
func (f *File) Write(at Slot, end End) error {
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

// Close closes the file, if it was opened.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}
