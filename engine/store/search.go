package store

import (
	"errors"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// probeResult is the first thing that a search finds at or above some entry of a stream.
type probeResult int

const (
	damaged  probeResult = iota
	readable             // an entry
	nothing              // the stream ends below that entry
)

// search looks for a readable entry with bad < id <= high. It takes ever larger steps while it finds damage, and
// switches to a binary search once it has gone beyond the stream's end.
func search(bad, high, stride replication.EntryID, look func(replication.EntryID) (probeResult, error)) (found bool, err error) {
	for beyond := false; bad < high; {
		to := bad + (high-bad+1)/2
		if !beyond {
			to = bad + min(stride, high-bad)
			stride = 4 * min(stride, format.LastEntryID/8)
		}
		seen, err := look(to)
		switch {
		case err != nil:
			return false, err
		case seen == readable:
			return true, nil
		case seen == damaged:
			bad = to
		default:
			high, beyond = to-1, true
		}
	}
	return false, nil
}

// maxAboveCommit is a generous bound on the usual number of entries above the stored commit.
const maxAboveCommit = 1 << 20

// lastFromBelow finds the last entry of a stream by searching upwards from its commit. It returns a cursor on that
// entry, or nil if the entry cannot be reached.
//
// Going back from the end, Pebble also looks at the key before the last one, for another
// version of it. If that key cannot be read, the last entry cannot be reached from the
// end, even if it is undamaged.
func (s *Store) lastFromBelow(stream replication.StreamID, commit replication.EntryID) (*cursor, error) {
	var c *cursor
	found, err := search(max(commit, 1)-1, commit+maxAboveCommit, 1, func(id replication.EntryID) (seen probeResult, err error) {
		if c, err = s.readCursor(stream, 0, format.LastEntryID); err != nil {
			return damaged, err
		}
		if c.seek(id) {
			return readable, nil
		}
		switch err = errors.Join(c.err, c.close()); {
		case errors.Is(err, node.ErrDamaged):
			return damaged, nil
		default:
			return nothing, err
		}
	})
	if err != nil || !found {
		return nil, err
	}
	for c.next() {
	}
	if c.err == nil && c.seek(c.entry.ID) {
		return c, nil
	}
	return nil, ignoreDamage(c.it.Close())
}
