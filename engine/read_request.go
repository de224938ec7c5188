package engine

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// ReadRequest says what to read: committed entries From..To, both included.
type ReadRequest struct {
	Stream replication.StreamID
	Config replication.Configuration
	// From is the lowest entry to read. If it has been trimmed, the read fails with
	// KindTrimmed. If it is above the commit, the read returns nothing. 0 is the lowest
	// entry that is kept when the read begins.
	From replication.EntryID
	// To is the highest entry to read; 0 is the highest one committed when the read
	// begins. Without Follow, a higher value is reduced to that.
	To         replication.EntryID
	Descending bool
	// NoData leaves Entry.Data nil, for a caller that needs only the other columns.
	NoData bool
	// Few is a hint for a caller that needs only a few entries: no more are fetched at a
	// time. 0 means many.
	Few int
	// Follow waits for entries that are not committed yet, until To, or without end if To is 0. It cannot be combined
	// with Descending.
	Follow bool
	// Local reads only what is on this node's disk, committed or not, and asks no other
	// node. It is for recovering the entries of the last surviving replica, which may not
	// know the latest commit.
	Local bool
	// Aside makes a Local read use the copy that is set aside on this node, or the newest if there are several. Its
	// entries may differ from the stream's.
	Aside bool
	// Once says that the entries are unlikely to be read again soon, as after a backup, so they are not cached.
	Once bool
	// Memory grants the memory for the pages of a client's read. Such a read also takes turns with other statements
	// (package turn). Memory is nil for the node's own reads.
	Memory Lender
	// Pin, if not nil, supplies the bounds. Otherwise the read uses the stream's bounds when it begins.
	Pin *Pin
}

// Scanner is an iterator over committed entries: in order, without holes, each with its
// checksum verified. It never skips an entry: one that cannot be read ends it with an
// error (KindTrimmed, KindCorrupt, KindNoQuorum). Only one goroutine uses it.
type Scanner interface {
	// Next moves to the next entry. It returns false at the end, at an error, and when ctx
	// ends (KindCancelled). Only after KindCancelled may Next be called again; it goes on
	// from there.
	Next(ctx context.Context) bool
	// Entry is the current entry. It and its Data are valid until the next call of Next.
	Entry() *replication.Entry
	// Ahead returns the entries after Entry that are already in memory, perhaps none, and
	// moves past them. It makes reading many entries cheaper. They are valid as long as
	// Entry is.
	Ahead() []replication.Entry
	// Commit is the highest entry that was committed when the read began. With Follow, it rises as the read waits for
	// later entries. It is valid before the first Next.
	Commit() replication.EntryID
	Err() error
	Close() error
}

// Bounds are the committed entries that a stream keeps: First..Commit, none if First >
// Commit.
type Bounds struct {
	First  replication.EntryID
	Commit replication.EntryID
}

// TrimRequest asks to delete the entries below First.
type TrimRequest struct {
	Stream replication.StreamID
	Config replication.Configuration
	First  replication.EntryID
}
