package tempfile

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Space is where all statements of a process put the rows that do not fit into memory. Its files have no names, so
// they disappear when their statement or the process ends. Any goroutine may use a Space.
type Space struct {
	dir    string
	room   func() (int64, error) // returns the free space of the disk
	bytes  atomic.Int64
	seed   maphash.Seed // for the hash that partitions rows among files
	totals *totals      // shared with all parts

	whole *Space       // the Space of which this is one role's part; nil in the whole Space
	files atomic.Int64 // the number of open files, in a role's part
}

type totals struct{ files, bytes atomic.Int64 }

// Totals returns how many files were ever created, and how many bytes were written to them. s may be nil.
func (s *Space) Totals() (files, bytes int64) {
	if s == nil {
		return 0, 0
	}
	return s.totals.files.Load(), s.totals.bytes.Load()
}

// filesOfRole is how many temporary files one role may have open. They count against the same limit on file
// descriptors as the store's files.
const filesOfRole = 1000

// ForRole returns one role's part of s. A single role cannot take the last fifth of the space.
func (s *Space) ForRole() *Space {
	if s == nil {
		return nil
	}
	return &Space{dir: s.dir, room: s.room, seed: s.seed, totals: s.totals, whole: s}
}

// add adds bytes, which may be negative, to the count. It returns how much of the disk must remain free at the new
// count.
func (s *Space) add(bytes int64) (free int64) {
	own := s.bytes.Add(bytes)
	if s.whole == nil {
		return own
	}
	return s.whole.add(bytes) + own/2
}

// addFile counts a file that is about to be opened.
func (s *Space) addFile() error {
	if s.files.Add(1) <= filesOfRole || s.whole == nil {
		return nil
	}
	s.files.Add(-1)
	return pgerror.Newf(pgerrcode.ConfigurationLimitExceeded, "a role cannot have more than %d temporary files on a node", filesOfRole).
		WithHint("Close cursors, or raise work_mem.")
}

// NewSpace returns a Space in dir, which must exist. The function room returns the free space of the disk. The files
// may together take as much space as they leave free, which is half of the space that would be free without them.
func NewSpace(dir string, room func() (int64, error)) *Space {
	return &Space{dir: dir, room: room, seed: maphash.MakeSeed(), totals: new(totals)}
}

// hasRoom reports whether the files would stay well within the limit on disk space after growing by the given bytes.
func (s *Space) hasRoom(bytes int64) bool {
	room, err := s.room()
	return err == nil && s.add(0)+3*bytes < room
}

// Used returns how many bytes all files take.
func (s *Space) Used() int64 { return s.bytes.Load() }

// Hash returns the hash of a key, for partitioning rows among files.
func (s *Space) Hash(key []byte) uint64 { return maphash.Bytes(s.seed, key) }

const (
	// BlockSize is how many bytes are written or read at a time. Each RowFile keeps one block in memory.
	BlockSize = 8 << 10
	// growBlocks is how many blocks a file grows by.
	growBlocks = 64
)

func tempError(op string, err error) error {
	return pgerror.Newf(pgerrcode.IOError, "could not %s temporary file: %v", op, err)
}
