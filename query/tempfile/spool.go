package tempfile

import (
	"errors"
	"hash/crc32"
)

// Spool is a temporary file of byte strings that will later be stored permanently. A Spool therefore has checksums,
// unlike a RowFile.
type Spool struct {
	file *File
	size int64
}

// Extent is the place of a byte string in a Spool.
type Extent struct {
	at   int64
	Size int32
	sum  uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// NewSpool returns a Spool without creating anything on disk. limit is its maximum size in bytes, or negative for no
// limit.
func NewSpool(space *Space, limit int64) *Spool { return &Spool{file: NewFile(space, limit, nil)} }

// HasRoom reports whether the file would stay well within the limits on temporary files after growing by the given
// bytes.
func (s *Spool) HasRoom(bytes int64) bool { return s.file.HasRoom(s.size + bytes) }

// Write adds data to the end of the file.
func (s *Spool) Write(data []byte) (Extent, error) {
	e, f := Extent{at: s.size, Size: int32(len(data)), sum: crc32.Checksum(data, castagnoli)}, s.file
	for f.file == nil || f.blocks*BlockSize < e.at+int64(e.Size) {
		if err := f.grow(); err != nil {
			return e, err
		}
		f.free = f.free[:0]
	}
	if _, err := f.file.WriteAt(data, e.at); err != nil {
		return e, tempError("write", err)
	}
	s.size += int64(e.Size)
	f.space.totals.bytes.Add(int64(e.Size))
	return e, nil
}

// Read returns what Write was given. It uses buf if that is large enough.
func (s *Spool) Read(e Extent, buf []byte) ([]byte, error) {
	if buf == nil || cap(buf) < int(e.Size) {
		buf = make([]byte, e.Size)
	}
	buf = buf[:e.Size]
	if _, err := s.file.file.ReadAt(buf, e.at); err != nil {
		return nil, tempError("read", err)
	}
	if crc32.Checksum(buf, castagnoli) != e.sum {
		return nil, tempError("read", errors.New("its checksum is wrong"))
	}
	return buf, nil
}

// Close frees the room that the file takes.
func (s *Spool) Close() error { return s.file.Close() }
