package place

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Calls to a file system that hangs must end, and block only so many threads. Once it is back, the mount works again.
func TestHungMount(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m, back, blocked := NewMount(dir), make(chan error), make(chan bool, 2*mountCalls)
		hang := func() error {
			blocked <- true
			return <-back
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := m.Check(ctx, hang); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a call whose context ends: %v", err)
		}
		for range mountCalls + 1 {
			if err := m.Check(t.Context(), hang); !errors.Is(err, errHung) {
				t.Errorf("a call that hangs: %v", err)
			}
		}
		close(back)
		if err := m.Put(t.Context(), "a", nil); err != nil || len(blocked) != mountCalls {
			t.Errorf("after %d blocked calls: %v", len(blocked), err)
		}
	})
}
