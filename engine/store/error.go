package store

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// ErrClosed is returned by every call after Close.
var ErrClosed = errors.New("store is closed")

// ErrFailed matches the error of every call after a change of the disk has failed. The node stops then.
var ErrFailed = errors.New("store has failed")

// failedError is the cause of such a failure.
type failedError struct{ error }

func (e failedError) Unwrap() error        { return e.error }
func (e failedError) Is(target error) bool { return target == ErrFailed }

// CorruptError means that stored data differ from what was written. The other entries of
// the stream, and the other streams, are not affected.
type CorruptError struct {
	Stream replication.StreamID
	// Entry is the first entry that cannot be read, in the direction of the read; 0 means
	// the stream's state or commit.
	Entry replication.EntryID
	Err   error
}

func (e *CorruptError) Error() string {
	if e.Entry == 0 {
		return fmt.Sprintf("stream %d: state is damaged: %s", e.Stream, firstLine(e.Err))
	}
	return fmt.Sprintf("stream %d: entry %d is damaged: %s", e.Stream, e.Entry, firstLine(e.Err))
}

// InBlock reports whether a block of a file that is still in use is damaged, and not only the entry.
func (e *CorruptError) InBlock() bool { return pebble.IsCorruptionError(e.Err) }

// firstLine returns the part of an error that is meant for people. Pebble adds details in
// further lines.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

func (e *CorruptError) Unwrap() []error { return []error{node.ErrDamaged, e.Err} }

// MissingError means that an entry is not stored, though it was neither trimmed nor lies
// in a gap.
type MissingError struct {
	Stream replication.StreamID
	Entry  replication.EntryID
}

func (e *MissingError) Error() string {
	return fmt.Sprintf("stream %d: entry %d is missing", e.Stream, e.Entry)
}

func (e *MissingError) Unwrap() error { return node.ErrDamaged }
