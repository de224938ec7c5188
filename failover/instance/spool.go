package instance

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"syscall"
)

// spoolBurst is how much a spool writes before it syncs and checks the free space. It limits how much data a
// commit's sync can wait behind.
const spoolBurst = 4 << 20

var (
	errSpoolFull    = errors.New("PostgreSQL may need the rest of the disk")
	errSpoolDamaged = errors.New("a piece has a wrong checksum")
)

// Spool is a file beside the data directory that holds a backup until it is uploaded, even across a crash. The
// spool gives up and removes itself after any error, or when the disk has lost half of the free space that it had
// at first. The file is a series of pieces of at most spoolBurst bytes, and the first piece is a random ID:
//
//	length 4 | CRC-32 4 | data
//
// An instance has at most one spool, and only one goroutine at a time may use it.
type Spool struct {
	path, id string
	file     *os.File
	err      error // why it has given up
	sealed   bool
	reserve  int64
	unsynced int
}

func (in *Instance) spoolPath() string { return filepath.Join(in.private, "backup") }

// NewSpool replaces the instance's spool with an empty one.
func (in *Instance) NewSpool() *Spool {
	s := &Spool{path: in.spoolPath(), id: rand.Text()}
	if s.file, s.err = os.OpenFile(s.path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600); s.err == nil {
		s.reserve = max(s.free()/2, 64*spoolBurst)
	}
	s.Add([]byte(s.id))
	return s
}

// OpenSpool returns the spool that an interrupted backup has left. If PostgreSQL may need the spool's space by
// now, it removes the spool instead.
func (in *Instance) OpenSpool() (_ *Spool, ok bool) {
	file, err := os.Open(in.spoolPath())
	if err != nil {
		return nil, false
	}
	id, readErr := readPiece(file)
	size, err := file.Seek(0, io.SeekEnd)
	s := &Spool{path: file.Name(), id: string(id), file: file, sealed: true}
	if readErr != nil || err != nil || s.free() < size/2 {
		s.Discard()
		return nil, false
	}
	return s, true
}

// ID distinguishes the spool from all others.
func (s *Spool) ID() string { return s.id }

func (s *Spool) free() int64 {
	var disk syscall.Statfs_t
	_ = syscall.Fstatfs(int(s.file.Fd()), &disk) // after a failure, no space counts as free
	return int64(disk.Bavail) * int64(disk.Bsize)
}

// Add appends a piece, unless the spool has given up.
func (s *Spool) Add(data []byte) {
	if s.err != nil {
		return
	}
	if s.err = s.write(data); s.err != nil {
		s.Discard()
	}
}

func (s *Spool) write(data []byte) error {
	if s.unsynced == 0 && s.free() < s.reserve {
		return errSpoolFull
	}
	if _, err := s.file.Write(pieceHeader(data)); err != nil {
		return err
	}
	n, err := s.file.Write(data)
	s.unsynced += n
	if err != nil || s.unsynced < spoolBurst {
		return err
	}
	s.unsynced = 0
	return s.file.Sync()
}

func pieceHeader(data []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(len(data))), crc32.ChecksumIEEE(data))
}

// readPiece returns io.EOF after the last piece.
func readPiece(r io.Reader) ([]byte, error) {
	header := make([]byte, 8)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, err
	}
	data := make([]byte, min(binary.BigEndian.Uint32(header), spoolBurst))
	if _, err := io.ReadFull(r, data); err != nil || !bytes.Equal(header, pieceHeader(data)) {
		return nil, errSpoolDamaged
	}
	return data, nil
}

// Seal makes the spool outlast Close. It returns false if the spool has given up.
func (s *Spool) Seal() bool {
	s.sealed = s.err == nil && s.file.Sync() == nil
	return s.sealed
}

// Pieces yields what was added to a sealed spool.
func (s *Spool) Pieces() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		r := io.NewSectionReader(s.file, 0, math.MaxInt64)
		_, err := readPiece(r) // the ID
		for err == nil {
			var data []byte
			if data, err = readPiece(r); err == nil && !yield(data, nil) {
				return
			}
		}
		if err != io.EOF {
			s.Discard()
			yield(nil, fmt.Errorf("read %s: %w", s.path, err))
		}
	}
}

// Discard frees the space.
func (s *Spool) Discard() {
	s.sealed = false
	s.Close()
}

// Close frees the space unless the spool is sealed.
func (s *Spool) Close() {
	_ = s.file.Close()
	if !s.sealed {
		_ = os.Remove(s.path)
	}
}
