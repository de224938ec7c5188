package reading

import (
	"context"
	"errors"

	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// A tail is a scan that keeps waiting for new entries, and it sees them at every isolation level. But the appends of a
// SERIALIZABLE transaction may depend on what its tail returned, so the tail counts as a read. That read ends at the
// last entry that the tail has returned, or else where the stream ended when the tail began.

// pinTail returns the pin for a tail of entries that begins now, or nil if it needs none.
func (r *Stream) pinTail(ctx context.Context, entries relation.Span) (*KeptPin, error) {
	rd := r.reader
	if rd.Settings.Isolation() != settings.Serializable {
		return nil, nil
	}
	pins := rd.keptPins()
	if pins == nil {
		return nil, nil
	}
	v := r.newView()
	if err := v.checkPin(ctx); err != nil {
		return nil, err
	}
	if err := pins.checkName(v); err != nil {
		return nil, err
	}
	key := pins.keyOf(v)
	key.Tail = true
	p, err := pins.keep(key, v)
	if err != nil {
		return nil, err
	}
	return p, p.noteRead(entries, p.Commit)
}

// pinnedTail wraps the rows of a tail, and advances a pin as it returns them. All tails of a stream share the pin, so
// one tail can continue where another stopped.
//
// A tail that has paused, however, has told the client that there are no more rows. From then on no other tail may
// advance the pin. The other tail's filter may hide entries that the paused tail would have returned, and those entries
// would count as seen.
type pinnedTail struct {
	relation.Rows
	pin    *KeptPin
	skips  bool // the tail begins beyond the pin, so it leaves some entries unseen
	paused bool
}

func (t *pinnedTail) Next(ctx context.Context) bool {
	if !t.Rows.Next(ctx) {
		if !t.paused && errors.Is(t.Err(), relation.ErrPaused) {
			t.paused = true
			t.pin.paused++
		}
		return false
	}
	otherPaused := t.pin.paused > 1 || t.pin.paused == 1 && !t.paused
	if !t.skips && !otherPaused {
		t.pin.Commit = max(t.pin.Commit, replication.EntryID(t.Row()[EntryColumn].Int()))
		t.pin.Seen = t.pin.Commit
	}
	return true
}
