package paging

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Log is the stream that a page is read from.
type Log interface {
	// Confirm returns bounds that a majority has confirmed.
	Confirm(ctx context.Context) (engine.Bounds, error)
	// Await waits until an entry beyond the given one is committed, and returns the last committed entry. If the
	// deadline passes first, it returns the entry that it was given.
	Await(ctx context.Context, after replication.EntryID, deadline time.Time) (replication.EntryID, error)
	// Scan returns the wanted entries in a range of committed ones.
	Scan(from, to replication.EntryID) (engine.Scanner, error)
	// TermAt reads the term of a committed entry.
	TermAt(ctx context.Context, id replication.EntryID) (replication.Term, error)
}

// ErrChanged ends a page because its stream may no longer be the one that was checked. A Log may return it too.
var ErrChanged = errors.New("the stream has changed during the read")

// Diverged is the error for a position that is not in the stream's history. Its value is a sentence with the reason.
type Diverged string

func (d Diverged) Error() string { return string(d) }

// Selection says which entries a page returns.
type Selection uint8

const (
	Everything Selection = iota
	SomeKeys             // the entries that Log.Scan returns
	Nothing              // only the position moves
)

// Request asks for a page.
type Request struct {
	After      Position // the caller has already checked After.Stream
	FromOldest bool     // After.Entry is 0, but the page begins at the oldest entry that is kept
	// The position in After is the end of the session's previous page, and no recovery is known to have happened since.
	Checked   bool
	Selection Selection

	Until      replication.EntryID // the page ends with this entry at the latest
	MaxBytes   int64               // the page ends with the entry that reaches this size
	EntryBytes int64               // the size that each entry adds besides its data
	Wait       time.Duration
	Continuous bool // the page waits even if it has entries, and goes on after the end of the stream
}
