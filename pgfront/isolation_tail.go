package pgfront

import (
	"context"

	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// A tail shows the present at every level of isolation. But what a SERIALIZABLE transaction appends may depend on it, so
// it counts as a read that ends where the stream did when the tail began, or at the last entry that it has returned.

// pinTail returns the pin for a tail of entries that begins now, or nil if it needs none.
func (r *streamRelation) pinTail(ctx context.Context, entries relation.Span) (*pin, error) {
	s := r.session
	if s.settings.Isolation() != settings.Serializable {
		return nil, nil
	}
	pins := s.tx.pinsFor(&s.settings)
	if pins == nil {
		return nil, nil
	}
	_, p, err := pins.find(ctx, r, true)
	if err != nil {
		return nil, err
	}
	return p, p.noteRead(entries, p.Commit)
}

// pinnedTail is the rows of a tail that move a pin.
type pinnedTail struct {
	relation.Rows
	pin *pin
}

func (t *pinnedTail) Next(ctx context.Context) bool {
	if !t.Rows.Next(ctx) {
		return false
	}
	t.pin.Commit = max(t.pin.Commit, replication.EntryID(t.Row()[entryColumn].Int()))
	t.pin.seen = t.pin.Commit
	return true
}
