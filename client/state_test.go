package client

import (
	"errors"
	"testing"
	"time"
)

// TestHalfAppliedState fails where a state is used after Apply has failed, in the moment before the replica stops.
func TestHalfAppliedState(t *testing.T) {
	failure := errors.New("the disk is full")
	r := &Replica{ctx: t.Context(), machine: &machine{state: State{
		Apply: func(Position, []byte) (any, error) { return nil, failure },
	}}}
	claim := &Claim{ctx: t.Context()}
	claim.deadline.Store(int64(now() + time.Hour))
	g := newReign(r, claim)
	r.reign.Store(g)

	captured := g.capture(new(mark), func() error { return nil })
	if _, err := r.machine.consume(Position{Entry: 1}, time.Time{}, []byte("\xf8")); captured != nil || !errors.Is(err, failure) {
		t.Fatalf("capture: %v; consume: %v", captured, err)
	}
	captured = g.capture(new(mark), func() error { return nil })
	for name, err := range map[string]error{
		"capture": captured,
		"Update":  r.Update(t.Context(), func(func([]byte) (Position, error)) error { return nil }),
		"Confirm": r.Confirm(t.Context()),
	} {
		if !errors.Is(err, ErrNotLeader) || !errors.Is(err, failure) {
			t.Errorf("%s returns %v", name, err)
		}
	}
}
