package client

import (
	"context"
	"testing"
	"time"
)

// TestShortageNearby fails if a brief shortage costs a checkpoint that frees little, or if a long one leaves space unused.
func TestShortageNearby(t *testing.T) {
	for _, c := range []struct {
		before, after int64 // bytes of commands, around the last checkpoint
		lasted        time.Duration
		taken, urgent bool
	}{
		{after: 20 << 20, urgent: true},
		{after: 5000, lasted: 10 * time.Second},
		{before: 1 << 20, lasted: 5 * time.Second, urgent: true},
		{before: 1 << 20, lasted: 5 * time.Second, taken: true},
		{after: 5000, lasted: time.Minute, taken: true, urgent: true},
		{after: 100, lasted: time.Hour, taken: true},
	} {
		m := new(machine)
		m.state.Checkpoint = func(_ context.Context, at Position) (Position, []byte, error) { return at, nil, nil }
		m.snapshot.Store(&mark{Entry: 5})
		m.spanned.Store(c.before)
		m.logged.add(9, c.after)
		s := newReign(&Replica{machine: m}, nil).schedule
		if c.taken {
			s.noteTaken()
		}
		s.noteFullNearby(c.lasted)
		if s.urgent.Load() != c.urgent {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
