package tempfile

import (
	"cmp"
	"os"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/writeback"
	"github.com/walle-log/walle/query/pgerror"
)

// File is the temporary file of one statement. It is created on first use, and divided into blocks that belong to
// RowFiles. Freed blocks are reused before the file grows. So a statement needs only one file descriptor, however many
// sorted runs or partitions it has.
type File struct {
	space  *Space
	limit  int64 // temp_file_limit
	admit  func() error
	file   *os.File
	blocks int64
	free   []int64

	buffered map[*RowFile]struct{} // the RowFiles that may have a buffer in memory
}

// NewFile returns a File without creating anything on disk. limit is its maximum size in bytes, or negative for no
// limit. The function admit is called before a RowFile allocates a buffer.
func NewFile(space *Space, limit int64, admit func() error) *File {
	return &File{space: space, limit: limit, admit: admit, buffered: make(map[*RowFile]struct{})}
}

// NewRowFile makes a list of rows in the file. s counts the bytes that are written to the list.
func (f *File) NewRowFile(s *Spilled) *RowFile { return &RowFile{in: f, spilled: s} }

// HasRoom reports whether the file would stay well within the limits on temporary files after growing by the given
// bytes.
func (f *File) HasRoom(bytes int64) bool {
	if f.space == nil {
		return false
	}
	mayOpen := f.file != nil || f.space.files.Load() < filesOfRole/2
	return mayOpen && (f.limit < 0 || f.limit >= bytes) && f.space.hasRoom(bytes)
}

// FreeBuffers frees the buffers of all RowFiles, which allocate them again on their next use. The RowFiles remain
// usable after an error.
func (f *File) FreeBuffers() error {
	for l := range f.buffered {
		if err := l.freeBuffers(); err != nil {
			return err
		}
	}
	return nil
}

// open creates the file and unlinks it, so that a crash leaves nothing behind.
func (f *File) open() (err error) {
	if err := f.space.addFile(); err != nil {
		return err
	}
	if f.file, err = os.CreateTemp(f.space.dir, "rows"); err != nil {
		f.file = nil
		f.space.files.Add(-1)
		return tempError("create", err)
	}
	f.space.totals.files.Add(1)
	if err := os.Remove(f.file.Name()); err != nil {
		return tempError("remove", err)
	}
	return nil
}

// allocate returns an unused block.
func (f *File) allocate() (int64, error) {
	if len(f.free) == 0 {
		if err := f.grow(); err != nil {
			return 0, err
		}
	}
	last := len(f.free) - 1
	block := f.free[last]
	f.free = f.free[:last]
	return block, nil
}

// maxDirty is the size above which a file is written to the disk as it grows. A smaller file is usually deleted before
// the kernel writes it. The kernel would write a larger one in a burst, which would delay appends.
const maxDirty = 16 << 20

func (f *File) grow() error {
	const more = growBlocks * BlockSize
	if f.limit >= 0 && f.blocks*BlockSize+more > f.limit {
		return pgerror.Newf(pgerrcode.ConfigurationLimitExceeded, "temporary file size exceeds temp_file_limit (%dkB)", f.limit>>10).
			WithHint("Narrow the range that is read, or raise work_mem or temp_file_limit.")
	}
	if f.file == nil {
		if err := f.open(); err != nil {
			return err
		}
	}
	room, err := f.space.room()
	if err != nil {
		return tempError("find room for", err)
	}
	if f.space.add(more) > room {
		f.space.add(-more)
		return pgerror.Newf(pgerrcode.DiskFull, "no room for temporary files").
			WithDetail("They take %d bytes on this node, and may take half of what the disk has beyond the reserve for entries. "+
				"One role may take four fifths of that.", cmp.Or(f.space.whole, f.space).Used()).
			WithHint("Narrow the range that is read, raise work_mem, or ask again when other statements have ended.")
	}
	for i := range int64(growBlocks) {
		f.free = append(f.free, f.blocks+growBlocks-1-i)
	}
	f.blocks += growBlocks
	if f.blocks*BlockSize > maxDirty {
		writeback.Start(f.file)
	}
	return nil
}

// Close frees the room that the file takes.
func (f *File) Close() error {
	if f.file == nil {
		return nil
	}
	f.space.add(-f.blocks * BlockSize)
	f.space.files.Add(-1)
	return f.file.Close()
}
