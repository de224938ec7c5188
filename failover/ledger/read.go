package ledger

import (
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/wal"
)

// ErrBehind means that the WAL which a reader needs has been trimmed.
var ErrBehind = errors.New("too far behind the stream")

// Follow passes the WAL of a timeline and its ancestors to visit, from a position on, as it is committed. When the
// timeline ends, it returns the next one. It fails with ErrBehind if the position is no longer kept.
func (l *Ledger) Follow(
	ctx context.Context, t wal.Timeline, next wal.Position, visit func(wal.Position, []byte) error,
) (wal.Branch, error) {
	s, last, err := l.load(ctx)
	if err != nil {
		return wal.Branch{}, err
	}
	if s.EndOf(t) == 0 {
		return wal.Branch{}, fmt.Errorf("timeline %d is not in the history of stream %q", t, l.name)
	}
	first, err := l.find(ctx, s.History, last, next)
	if err != nil {
		return wal.Branch{}, err
	}
	for e, err := range l.entries(ctx, first) {
		if err == nil && e.timeline > s.Timeline() {
			s, err = l.parseState(e)
		}
		if err != nil {
			return wal.Branch{}, err
		}
		if branch, ended := s.History.After(t); ended && next >= branch.Begin {
			return branch, nil
		}
		if e.kind != kindWAL {
			continue
		}
		data, err := decide.Continue(s.History, next, e.timeline, e.end-wal.Position(len(e.body)), e.body)
		if err != nil {
			return wal.Branch{}, fmt.Errorf("%w: %w", ErrBehind, err)
		}
		if len(data) == 0 {
			continue
		}
		if err := visit(next, data); err != nil {
			return wal.Branch{}, err
		}
		next += wal.Position(len(data))
	}
	<-ctx.Done() // a view from Until has no further entries
	return wal.Branch{}, context.Cause(ctx)
}

// find returns the entry with the byte at p, or the nearest one that is kept.
func (l *Ledger) find(ctx context.Context, h wal.History, last entry, p wal.Position) (entry, error) {
	t := h.At(p)
	return l.search(ctx, last, func(e entry) bool { return e.timeline > t || e.timeline == t && e.end > p })
}

// entries yields the given entry and all entries that follow it.
func (l *Ledger) entries(ctx context.Context, first entry) func(func(entry, error) bool) {
	return func(yield func(entry, error) bool) {
		if !yield(first, nil) {
			return
		}
		for stored, err := range l.client.Follow(ctx, l.name, first.stored.Position) {
			if err != nil {
				yield(entry{}, err)
				return
			}
			if l.until.Entry != 0 && stored.Entry > l.until.Entry {
				return
			}
			l.see(stored.Position)
			if !yield(decode(l.name, stored)) {
				return
			}
		}
	}
}

// Read returns a short piece of WAL that is known to be committed.
func (l *Ledger) Read(ctx context.Context, t wal.Timeline, from wal.Position, length int) ([]byte, error) {
	var read []byte
	enough := errors.New("enough")
	_, err := l.Follow(ctx, t, from, func(_ wal.Position, data []byte) error {
		if read = append(read, data...); len(read) >= length {
			return enough
		}
		return nil
	})
	switch err {
	case enough:
		return read[:length], nil
	case nil:
		return nil, fmt.Errorf("timeline %d ends before %s", t, from+wal.Position(length))
	}
	return nil, err
}
